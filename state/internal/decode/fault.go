package decode

import (
	"regexp"
	"strconv"
	"strings"
)

// Everything in this file reaches the results of operations, so only a new edition may change it.

const (
	depthMax  = 64  // Input with more levels of arrays and objects is refused.
	numberMax = 512 // A longer number is refused, because math/big parses in quadratic time.
	nameMax   = 40  // A path shows this many bytes of a name.
	pathMax   = 200 // A longer path loses its beginning.
)

const (
	notUTF8           = "the text is not UTF-8"
	notJSON           = "expected exactly one well-formed value"
	tooDeep           = "more than 64 levels of nesting"
	unpairedSurrogate = "a string has an unpaired surrogate"
	unknownName       = "unknown field"
	misspelledName    = "the field is spelled "
	repeatedName      = "the name is repeated"
	longNumber        = "the number has more than 512 characters"
	inexactNumber     = "the number is too large for a floating-point field"
	invalidValue      = "the value is not valid for this field"
	unsupported       = "the field accepts no value"
	wantObject        = "expected an object"
	wantArray         = "expected an array"
	wantLength        = "expected an array of length %d"
	wantString        = "expected a string"
	wantQuoted        = "expected a string that contains the value as JSON"
	wantBool          = "expected true or false"
	wantNumber        = "expected a number"
	wantInteger       = "expected an integer from %d to %d in plain decimal form"
	wantBase64        = "expected a string in padded standard base64"
	wantTime          = "expected a time such as 2006-01-02T15:04:05Z"
)

// A fault is an error of Strict. Its path grows while the decoder returns, so valid input does not pay for it.
type fault struct{ path, reason string }

func refuse(reason string) *fault { return &fault{reason: reason} }

func (f *fault) Error() string {
	if f.path == "" {
		return "state: invalid JSON: " + f.reason
	}
	path := strings.TrimPrefix(f.path, ".")
	if len(path) > pathMax {
		path = "..." + path[len(path)-pathMax:]
	}
	return "state: invalid JSON at " + path + ": " + f.reason
}

func (f *fault) inMember(name []byte) *fault {
	f.path = "." + printable(name) + f.path
	return f
}

func (f *fault) inElement(i int) *fault {
	f.path = "[" + strconv.Itoa(i) + "]" + f.path
	return f
}

var plainName = regexp.MustCompile(`^[\w-]+$`)

// printable returns only ASCII, because the set of printable characters grows with each release of Unicode.
func printable(name []byte) string {
	if len(name) > nameMax {
		return strconv.QuoteToASCII(string(name[:nameMax]) + "...")
	}
	if plainName.Match(name) {
		return string(name)
	}
	return strconv.QuoteToASCII(string(name))
}
