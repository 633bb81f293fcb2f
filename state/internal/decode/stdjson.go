//go:build twothirds_stdjson

package decode

// stdJSON makes Lenient use the encoding/json and the Unicode tables of the compiler, as releases 0.7 and 0.8 did. A cluster
// that built those with Go 1.27 has the results of that compiler in its history, and must be able to repeat them.
const stdJSON = true
