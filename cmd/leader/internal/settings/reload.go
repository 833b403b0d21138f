package settings

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"example.com/leaderelection/cmd/leader/internal/stores"
)

// follow makes new connections take their login from this file, if --store came from it. A pipe
// such as /dev/stdin is left alone: a second read could block, or consume the command's input.
func (f configFile) follow(store *pflag.Flag) {
	if origin := OriginOf(store); origin != f.originOf("store") && origin != f.originOf(earlierStore) {
		return
	}
	if info, err := os.Stat(f.path); err == nil && info.Mode().IsRegular() {
		store.Value.(storeFlag).at.Credentials.SettingsFile = f.path
	}
}

// ReadStore returns the store URL that a settings file contains now.
func ReadStore(path string) (string, error) {
	text, err := stores.ReadFile("the settings in", path)
	if err != nil {
		return "", err
	}
	file, err := parseConfig(path, text)
	if err != nil {
		return "", err
	}
	for _, name := range []string{"store", earlierStore} {
		var url string
		if json.Unmarshal(file.values[name], &url) == nil && url != "" {
			return Unquoted(url), nil
		}
	}
	return "", fmt.Errorf("%s: the setting store is missing", path)
}
