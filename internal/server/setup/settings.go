package setup

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ParseRoot decodes the root of a snapshot. The empty string stands for the zero root.
func ParseRoot(text string) (root message.Digest, err error) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != 0 && len(b) != len(root) {
		return root, errors.New("the root of a snapshot has 64 hexadecimal digits; copy it from the message that names it")
	}
	copy(root[:], b)
	return root, nil
}

func (f *NodeFile) timeoutMin() time.Duration { return cmp.Or(f.TimeoutMin, 500*time.Millisecond) }

// Settings returns each key of a configuration struct in TOML syntax, including those that a file would omit. A zero
// field that has a default tag shows that default. A key that has no value, or is listed in unknown, is a comment.
func Settings(v any, unknown ...string) string {
	var text strings.Builder
	for f, value := range reflect.ValueOf(v).Fields() {
		switch key := configfile.KeyOf(f); {
		case hasNoValue(f, value) || slices.Contains(unknown, key):
			fmt.Fprintf(&text, "# %s is not set\n", key)
		case value.IsZero() && f.Tag.Get("default") != "":
			fmt.Fprintf(&text, "%s = %s\n", key, f.Tag.Get("default"))
		default:
			text.WriteString(configfile.Assignment(key, value.Interface()))
		}
	}
	return text.String()
}

// hasNoValue reports whether a list, a table or an optional string was omitted. An empty one may mean something else.
func hasNoValue(f reflect.StructField, v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Slice, reflect.Struct, reflect.Pointer:
		return v.IsZero()
	case reflect.String:
		return v.IsZero() && f.Tag.Get("default") == "" && strings.Contains(f.Tag.Get("toml"), ",omit")
	}
	return false
}
