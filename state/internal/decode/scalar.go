package decode

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
)

func setScalar(v reflect.Value, token []byte) *fault {
	switch {
	case v.CanInt() || v.CanUint():
		return setInteger(v, token)
	case v.CanFloat() || v.Type() == reflect.TypeFor[json.Number]():
		return setNumber(v, token)
	case v.Kind() == reflect.String:
		if token[0] != '"' {
			return refuse(wantString)
		}
		v.SetString(string(unquote(token)))
	case v.Kind() == reflect.Bool:
		if token[0] != 't' && token[0] != 'f' {
			return refuse(wantBool)
		}
		v.SetBool(token[0] == 't')
	default:
		return refuse(unsupported)
	}
	return nil
}

func setKey(key reflect.Value, token []byte) *fault {
	switch {
	case key.Addr().Type().Implements(textUnmarshaler):
		return unmarshal(key.Addr().Interface(), token)
	case key.Kind() == reflect.String:
		key.SetString(string(unquote(token)))
		return nil
	case key.CanInt() || key.CanUint():
		return setInteger(key, unquote(token))
	}
	return refuse(unsupported)
}

// setInteger accepts one spelling of each integer.
func setInteger(v reflect.Value, text []byte) *fault {
	var buffer [20]byte
	bits := portableBits(v.Type())
	if v.CanUint() {
		n, err := strconv.ParseUint(string(text), 10, bits)
		switch {
		case err != nil || !bytes.Equal(text, strconv.AppendUint(buffer[:0], n, 10)):
			return wantUnsigned(bits)
		case v.OverflowUint(n):
			return wantUnsigned(strconv.IntSize)
		}
		v.SetUint(n)
		return nil
	}
	n, err := strconv.ParseInt(string(text), 10, bits)
	switch {
	case err != nil || !bytes.Equal(text, strconv.AppendInt(buffer[:0], n, 10)):
		return wantSigned(bits)
	case v.OverflowInt(n):
		return wantSigned(strconv.IntSize)
	}
	v.SetInt(n)
	return nil
}

// portableBits returns the size of an integer type on a 64-bit machine. A 32-bit machine thus has the same results, unless
// a value is valid but does not fit its word.
func portableBits(t reflect.Type) int {
	if k := t.Kind(); k == reflect.Int || k == reflect.Uint || k == reflect.Uintptr {
		return 64
	}
	return t.Bits()
}

func wantUnsigned(bits int) *fault {
	return refuse(fmt.Sprintf(wantInteger, 0, uint64(math.MaxUint64)>>(64-bits)))
}

func wantSigned(bits int) *fault {
	most := int64(math.MaxInt64) >> (64 - bits)
	return refuse(fmt.Sprintf(wantInteger, -most-1, most))
}

func isNumber(token []byte) bool { return token[0] == '-' || isDigit(token[0]) }

// setNumber sets a float or a json.Number.
func setNumber(v reflect.Value, token []byte) *fault {
	switch {
	case !isNumber(token):
		return refuse(wantNumber)
	case len(token) > numberMax:
		return refuse(longNumber)
	case !v.CanFloat():
		v.SetString(string(token))
		return nil
	}
	bits := v.Type().Bits()
	x, err := strconv.ParseFloat(string(token), bits)
	if err != nil {
		return refuse(inexactNumber)
	}
	// Every reader rounds fractions, but many keep integers exact. Encoders print either the fewest or all digits of a float.
	printsAs := func(precision int) bool { return strconv.FormatFloat(x, 'f', precision, bits) == string(token) }
	if !bytes.ContainsAny(token, ".eE") && !printsAs(-1) && !printsAs(0) {
		return refuse(inexactNumber)
	}
	v.SetFloat(x)
	return nil
}

var strictBase64 = base64.StdEncoding.Strict()

func setBytes(v reflect.Value, token []byte) *fault {
	if token[0] != '"' {
		return refuse(wantBase64)
	}
	text := unquote(token)
	decoded, err := strictBase64.AppendDecode([]byte{}, text)
	if err != nil || strictBase64.EncodedLen(len(decoded)) != len(text) { // Even the strict decoder skips line breaks.
		return refuse(wantBase64)
	}
	v.SetBytes(decoded)
	return nil
}
