package configfile

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
)

// ReadJSON decodes a text that holds exactly one JSON object. The given keys identify the kind of file and must be
// present. The caller adds the file name to an error.
func ReadJSON(b []byte, into any, keys ...string) error {
	text, err := Text("", b)
	if err != nil {
		return err
	}
	var object map[string]jsontext.Value
	err = json.Unmarshal([]byte(text), &object)
	for _, key := range keys {
		if err == nil && (object[key] == nil || object[key].Kind() == 'n') {
			return fmt.Errorf("the JSON field %q is missing or null; check that this is the right file", key)
		}
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), into, jsonv1.FormatDurationAsNano(true), json.MatchCaseInsensitiveNames(true))
	}
	if e, ok := errors.AsType[*json.SemanticError](err); ok {
		return &Error{Line: lineAt(text, int(e.ByteOffset)), What: fmt.Sprintf("the JSON value at %q has the wrong type or is out of range", e.JSONPointer)}
	}
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return &Error{Line: lineAt(text, int(e.ByteOffset)), What: fmt.Sprintf("invalid JSON at %q: %v", e.JSONPointer, e.Err)}
	}
	return err
}
