// Package jsontest compares the JSON encoding of Go types with golden files.
//
// JSON output is a public interface, and exporting a struct field is enough to change it. The
// golden files are built from the types, not from sample values, so they also list fields that are
// omitted when empty.
package jsontest

import (
	"cmp"
	"encoding"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

var update = flag.Bool("update-json", false, "rewrite the golden files in testdata/json")

// Golden compares the JSON fields of each value's type with the file testdata/json/NAME.txt.
func Golden(t *testing.T, values map[string]any) {
	t.Helper()
	for name, value := range values {
		file := filepath.Join("testdata", "json", name+".txt")
		got := members("", reflect.TypeOf(value))
		if *update {
			must.Succeed(t, os.MkdirAll(filepath.Dir(file), 0o755))
			must.Succeed(t, os.WriteFile(file, []byte(strings.Join(got, "\n")+"\n"), 0o644))
		}
		golden, err := os.ReadFile(file)
		must.Succeed(t, err)
		want := strings.Split(strings.TrimSpace(string(golden)), "\n")
		for _, line := range want {
			if !slices.Contains(got, line) {
				t.Errorf("%s: %q was removed or changed, which breaks programs that read it", file, line)
			}
		}
		for _, line := range got {
			if !slices.Contains(want, line) {
				t.Errorf("%s: %q is new; if that is intended, run this test with -update-json", file, line)
			}
		}
	}
}

// Leaves returns the paths of the JSON fields of value's type that contain no other fields, such as
// "terms[].id". An array of strings or numbers is one such field.
func Leaves(value any) (paths []string) {
	for _, line := range members("", reflect.TypeOf(value)) {
		path, kind, _ := strings.Cut(line, " ")
		if !strings.HasPrefix(kind, "object") && !strings.HasPrefix(kind, "array") {
			paths = append(paths, strings.TrimSuffix(strings.TrimPrefix(path, "."), "[]"))
		}
	}
	return paths
}

// members returns one line for each JSON field of a struct, including nested fields.
func members(path string, t reflect.Type) (lines []string) {
	for field := range t.Fields() {
		tag := field.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case tag == "-":
		case field.Anonymous && name == "" && field.Type.Kind() == reflect.Struct:
			lines = append(lines, members(path, field.Type)...)
		case field.IsExported():
			lines = append(lines, describe(path+"."+cmp.Or(name, field.Name), field.Type, options)...)
		}
	}
	return lines
}

// describe returns a line with the path, JSON type and tag options of a value, followed by the
// lines of its contents.
func describe(path string, t reflect.Type, options string) []string {
	nullable := ""
	if t.Kind() == reflect.Pointer {
		t, nullable = t.Elem(), "|null"
	}
	var kind string
	var contents []string
	switch zero := reflect.Zero(t); {
	case t == reflect.TypeFor[time.Time]():
		kind = "time"
	case t.Implements(reflect.TypeFor[json.Marshaler]()), t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		kind = "custom"
	case t.Kind() == reflect.Struct:
		kind, contents = "object", members(path, t)
	case t.Kind() == reflect.Slice:
		kind, contents = "array", describe(path+"[]", t.Elem(), "")
	case zero.CanInt(), zero.CanUint():
		kind = "integer"
	case zero.CanFloat():
		kind = "number"
	default:
		kind = t.Kind().String()
	}
	return append([]string{strings.TrimSpace(path + " " + kind + nullable + " " + options)}, contents...)
}
