package message

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// InitialDataMax is the size limit of Genesis.InitialData, in bytes.
const InitialDataMax = 64 << 10

// hashedBytes is how much of a cluster id depends on the initial data. The remaining bytes depend only on the rest of
// the genesis, so that two ids alone tell where their clusters differ (ADR 090).
const hashedBytes = 28

// CheckInitialData returns an error unless data is valid as Genesis.InitialData.
func CheckInitialData(data string) error {
	switch {
	case len(data) > InitialDataMax:
		return fmt.Errorf("the initial data has %d bytes, and the limit is %d; submit the rest as operations", len(data), InitialDataMax)
	case !utf8.ValidString(data):
		return errors.New("the initial data is not UTF-8 text; encode binary values in hexadecimal or base64")
	case strings.Contains(data, "\r"):
		return errors.New("the initial data has a carriage return; end its lines with a line feed alone, so that it is the same on all systems")
	}
	return nil
}

// withInitialData returns the id of a cluster with initial data, given the id that it would have without.
func withInitialData(id Digest, data string) Digest {
	if data == "" {
		return id
	}
	b := appendDomain(nil, domainInitialData)
	b = append(b, id[:]...)
	sum := sha256.Sum256(append(b, data...))
	copy(id[:hashedBytes], sum[:])
	return id
}

// OtherInitialData reports whether the geneses with two cluster ids differ in their initial data, and in nothing else.
// Use it only to word an error: it is wrong for one pair of unrelated clusters in 2^32, and such a pair can be forged.
func OtherInitialData(a, b Digest) bool {
	return a != b && string(a[hashedBytes:]) == string(b[hashedBytes:])
}
