package configfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// ReadJSON decodes a text that holds exactly one JSON object. The given keys identify the kind of file and must be
// present. Errors give the line and the reason; the caller adds the file name.
func ReadJSON(b []byte, into any, keys ...string) error {
	text, err := Text(b)
	if err != nil {
		return err
	}
	if strings.TrimSpace(text) == "" {
		return errors.New("the file is empty")
	}
	in := json.NewDecoder(strings.NewReader(text))
	var object map[string]json.RawMessage
	var other *json.UnmarshalTypeError
	switch err := in.Decode(&object); {
	case errors.As(err, &other) || err == nil && object == nil:
		return errors.New("expected a JSON object, which begins with {")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("unexpected end of file; the file may be truncated")
	case err != nil:
		return faulty(text, err)
	}
	if rest := strings.TrimSpace(text[in.InputOffset():]); rest != "" {
		return &Error{Line: lineOf(text, int64(strings.LastIndex(text, rest))+1), What: "unexpected data after the JSON object; each file must hold one result"}
	}
	for _, key := range keys {
		if raw, ok := object[key]; !ok || string(raw) == "null" {
			return fmt.Errorf("the JSON field %q is missing or null; check that this is the right file", key)
		}
	}
	return faulty(text, json.Unmarshal([]byte(text), into))
}

// faulty adds the line number to a decoding error.
func faulty(text string, err error) error {
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return &Error{Line: lineOf(text, syntax.Offset), What: err.Error()}
	}
	if other, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return &Error{Line: lineOf(text, other.Offset), What: fmt.Sprintf("%s cannot be a %s", other.Field, other.Value)}
	}
	return err
}

func lineOf(text string, offset int64) int {
	return 1 + strings.Count(text[:min(max(offset-1, 0), int64(len(text)))], "\n")
}
