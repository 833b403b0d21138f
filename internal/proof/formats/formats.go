// Package formats has today's code open what earlier releases have stored. Beside each package
// that owns a format, testdata/formatN has the examples that the release of format N wrote.
//
// # The next format
//
// A release closes its format: see released.All. The next one is 4. A change that stores something new leaves
// examples of that. Its tests write them, in each module that has a TestStoredFormats:
//
//	FORMAT=4 go test -count=1 -run TestStoredFormats ./...
//
// From then on, the same tests read that folder too. Run this once more before a release, so that the examples are
// the release's own. Those of closed formats stay as they are.
//
// v0.1.0 and v0.2.0 do not contain this package. Their examples come from running it in their trees.
package formats

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/released"
	"example.com/leaderelection/register"
)

// Each has open look at the example of that name in each format, as a test of its own. With $FORMAT, it is written first.
func Each(t *testing.T, name string, write func(t *testing.T) []byte, open func(t *testing.T, text []byte)) {
	t.Helper()
	each(t, name, write, func(t *testing.T, _ int, text []byte) { open(t, text) })
}

func each(t *testing.T, name string, write func(t *testing.T) []byte, open func(t *testing.T, format int, text []byte)) {
	t.Helper()
	next := released.All[len(released.All)-1].Format + 1
	asked := os.Getenv("FORMAT")
	if asked != "" && asked != strconv.Itoa(next) {
		t.Fatalf("format %s can't be written: the one that no release has closed is FORMAT=%d", asked, next)
	}
	var latest []byte
	for format := 1; format <= next; format++ {
		file := filepath.Join("testdata", "format"+strconv.Itoa(format), name)
		if format == next && asked != "" {
			if text := write(t); !bytes.Equal(text, latest) {
				must.Succeed(t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, text, 0o644)))
			}
		}
		text, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		must.Succeed(t, err)
		latest = text
		t.Run(file, func(t *testing.T) { open(t, format, text) })
	}
	if latest == nil {
		t.Fatalf("no format has an example %s: package formats says how to write one", name)
	}
}

// Values expects the example NAME.json to be read as the value of that name, and to be written again
// as it was. Together, the values have all fields that there are.
func Values(t *testing.T, examples map[string]any) {
	t.Helper()
	fields := map[string]bool{}
	for name, want := range examples {
		note(fields, reflect.ValueOf(want))
		Each(t, name+".json", func(t *testing.T) []byte { return Indented(written(t, want)) }, func(t *testing.T, text []byte) {
			got := reflect.New(reflect.TypeOf(want))
			Rewrite(t, text, got.Interface())
			if !reflect.DeepEqual(got.Elem().Interface(), want) {
				t.Errorf("it is read as\n%s, want\n%s", written(t, got.Interface()), written(t, want))
			}
		})
	}
	for field, filled := range fields {
		if !filled {
			t.Errorf("no example has %s: package formats says how to write one", field)
		}
	}
}

// Rewrite reads a value, and expects it to be written again as it was. A field that isn't known would
// be, too, and is an error.
func Rewrite(t *testing.T, text []byte, into any) {
	t.Helper()
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	if err := errors.Join(register.Unmarshal(text, into), strict.Decode(into)); err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	var before, after any
	again := written(t, into)
	if err := errors.Join(json.Unmarshal(text, &before), json.Unmarshal(again, &after)); err != nil || !reflect.DeepEqual(before, after) {
		t.Errorf("it is written again as\n%s, and was\n%s", again, text)
	}
}

func written(t *testing.T, value any) []byte {
	t.Helper()
	text, err := register.Marshal(value)
	must.Succeed(t, err)
	return text
}

// Indented is JSON that people can read.
func Indented(text []byte) []byte {
	var lines bytes.Buffer
	_ = json.Indent(&lines, append(text, '\n'), "", "\t")
	return lines.Bytes()
}

// note notes which fields there are, and which of them are not zero in a value.
func note(fields map[string]bool, value reflect.Value) {
	if value.Kind() == reflect.Pointer {
		value = value.Elem()
	}
	if value.Kind() != reflect.Struct || strings.HasPrefix(value.Type().String(), "time.") {
		return
	}
	for i := range value.NumField() {
		if field := value.Type().Field(i); field.Tag.Get("json") != "-" && field.Type.Size() > 0 {
			name := value.Type().String() + "." + field.Name
			fields[name] = fields[name] || !value.Field(i).IsZero()
			note(fields, value.Field(i))
		}
	}
}
