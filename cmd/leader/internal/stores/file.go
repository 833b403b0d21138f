package stores

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unicode/utf16"
)

// largestFile is ten times what people bring: a bundle of all CAs there are.
const largestFile = 4 << 20

// ReadFile reads the file that a flag names as UTF-8 without byte-order marks, also if Windows has saved it in UTF-16,
// as PowerShell does with what a command prints. Its errors name both, once.
// A file without an end, such as /dev/zero, must not take all memory.
func ReadFile(flag, file string) ([]byte, error) {
	text, err := readSome(file)
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	if err == nil && len(text) > largestFile {
		err = fmt.Errorf("it has more than %d MB: is it the right file?", largestFile>>20)
	}
	if err == nil {
		text, err = fromUTF16(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", flag, file, err)
	}
	return bytes.ReplaceAll(text, []byte("\uFEFF"), nil), nil
}

func fromUTF16(text []byte) ([]byte, error) {
	var order binary.ByteOrder = binary.LittleEndian
	switch {
	case bytes.HasPrefix(text, []byte("\xfe\xff")):
		order = binary.BigEndian
	case !bytes.HasPrefix(text, []byte("\xff\xfe")):
		return text, nil
	}
	if len(text)%2 != 0 {
		return nil, errors.New("the file ends in the middle of a UTF-16 character")
	}
	units := make([]uint16, len(text)/2)
	for i := range units {
		units[i] = order.Uint16(text[2*i:])
	}
	return []byte(string(utf16.Decode(units))), nil
}

func readSome(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return io.ReadAll(io.LimitReader(file, largestFile+1))
}
