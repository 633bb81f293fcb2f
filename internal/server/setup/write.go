package setup

import (
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
)

// indent begins each line within a table.
const indent = "  "

// Write creates a TOML file from a struct.
func Write(path string, v any) error {
	text, err := configfile.Marshal(v, indent)
	if err != nil {
		return err
	}
	return durable.Create(path, text, 0o644)
}

// replaceFile creates or replaces a file that everybody may read.
func replaceFile(path, text string) error { return durable.Replace(path, []byte(text), 0o644) }
