package register

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// Instances of several versions share an election while it is upgraded, and each writes the whole
// record. So a struct that is stored has a field Unknown: it holds the fields that a later version has
// added there, as a JSON object. They last as long as the rules copy the struct. A new pause has none
// of the last one's.

// Marshal is json.Marshal, and writes the unknown fields too.
func Marshal(v any) ([]byte, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err //nolint:wrapcheck // as json.Marshal
	}
	some := false
	walk(nil, reflect.ValueOf(v), func(_ object, _ *shape, unknown reflect.Value) { some = some || unknown.String() != "" })
	if !some {
		return text, nil
	}
	var tree object
	err = decode(text, &tree)
	walk(tree, reflect.ValueOf(v), func(o object, _ *shape, unknown reflect.Value) {
		if unknown.String() != "" {
			err = errors.Join(err, decode([]byte(unknown.String()), &o)) // into what is there
		}
	})
	if err != nil {
		return nil, fmt.Errorf("unknown fields: %w", err)
	}
	return json.Marshal(tree)
}

// Unmarshal is json.Unmarshal, and keeps the unknown fields.
func Unmarshal(text []byte, into any) error {
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	if strict.Decode(into) == nil {
		if _, err := strict.Token(); errors.Is(err, io.EOF) {
			return nil
		}
	}
	if err := json.Unmarshal(text, into); err != nil {
		return err //nolint:wrapcheck // as json.Unmarshal
	}
	var tree object
	err := decode(text, &tree)
	walk(tree, reflect.ValueOf(into), func(o object, s *shape, unknown reflect.Value) {
		left := object{}
		for name, value := range o {
			if !slices.ContainsFunc(s.names, func(known string) bool { return strings.EqualFold(known, name) }) { // as encoding/json compares
				left[name] = value
			}
		}
		if len(left) > 0 {
			text, _ := json.Marshal(left) // can't fail: it was read from JSON
			unknown.SetString(string(text))
		}
	})
	return err
}

// warmUp makes encoding/json build its encoders, which would otherwise delay the first handover.
var warmUp = sync.OnceFunc(func() {
	for _, v := range []any{&Record{About: &About{}}, &Event{}} {
		text, _ := Marshal(v)
		_ = Unmarshal(text, v)
	}
})

// object is one of JSON.
type object = map[string]any

// decode keeps numbers as they are written.
func decode(text []byte, into *object) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(into) //nolint:wrapcheck // as encoding/json
}

// walk visits each struct in v that has a field Unknown, with the object in tree that it stands for.
func walk(tree any, v reflect.Value, visit func(o object, s *shape, unknown reflect.Value)) {
	switch v.Kind() { //nolint:exhaustive // nothing else contains a struct
	case reflect.Pointer:
		if !v.IsNil() {
			walk(tree, v.Elem(), visit)
		}
	case reflect.Slice:
		items, _ := tree.([]any)
		for i := range v.Len() {
			var item any
			if i < len(items) {
				item = items[i]
			}
			walk(item, v.Index(i), visit)
		}
	case reflect.Struct:
		s := shapeOf(v.Type())
		if s.unknown == nil {
			return
		}
		o, _ := tree.(object)
		visit(o, s, v.FieldByIndex(s.unknown))
		for _, f := range s.inner {
			walk(o[f.name], v.FieldByIndex(f.index), visit)
		}
	}
}

// shape is what JSON sees of a struct.
type shape struct {
	unknown []int // where the field Unknown is; nil if there is none
	names   []string
	inner   []field // those that may contain such a struct
}

type field struct {
	name  string
	index []int
}

var shapes sync.Map // of *shape, by reflect.Type

func shapeOf(t reflect.Type) *shape {
	if known, ok := shapes.Load(t); ok {
		return known.(*shape) //nolint:forcetypeassert // nothing else is in there
	}
	s, containers := &shape{}, []reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Struct}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Name == "Unknown":
			s.unknown = f.Index
		case f.IsExported() && !f.Anonymous && name != "-":
			name = cmp.Or(name, f.Name)
			s.names = append(s.names, name)
			if slices.Contains(containers, f.Type.Kind()) {
				s.inner = append(s.inner, field{name, f.Index})
			}
		}
	}
	shapes.Store(t, s)
	return s
}
