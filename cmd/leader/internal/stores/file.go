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

// maxFileSize is ten times the size of the largest realistic input, a bundle of all public CAs.
const maxFileSize = 4 << 20

// ReadFile reads the file that a flag names, and returns its contents as UTF-8 without byte-order
// marks. It converts from UTF-16, which PowerShell uses for redirected output. It limits the size,
// so that an endless file such as /dev/zero cannot exhaust memory. Errors name the flag and the
// file exactly once.
func ReadFile(flag, file string) ([]byte, error) {
	text, err := readLimited(file)
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	if err == nil && len(text) > maxFileSize {
		err = fmt.Errorf("the file is larger than %d MB: is it the right file?", maxFileSize>>20)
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

func readLimited(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return io.ReadAll(io.LimitReader(file, maxFileSize+1))
}
