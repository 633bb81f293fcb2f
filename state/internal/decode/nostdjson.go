//go:build !twothirds_stdjson

package decode

// stdJSON is explained in stdjson.go.
const stdJSON = false
