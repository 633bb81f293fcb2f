// Package table stores records of a Go type in the state of package state, with ordered keys, indexes and pages.
//
// Declare tables and their indexes as package variables. They hold no data: each call takes the transaction or view.
//
//	var (
//		lots     = table.New("lots", func(l Lot) uint64 { return l.ID })
//		bySeller = table.NewIndex(lots, "seller", func(l Lot) string { return l.Seller })
//	)
//
// # Keys
//
// A key is a string, an integer, a bool, a time.Time, an array or slice of bytes, or a struct of such fields. Structs are
// ordered by their fields, first to last. A function that computes a key must depend only on the record. A table uses the
// state's key with its name, and those that continue with "/" or ".". An operation fails if it writes an encoded key
// that exceeds state.KeyMax.
//
// # Records
//
// A record is stored as deterministic CBOR (RFC 8949, section 4.2.1). Its type may consist of the types of keys, big.Int,
// pointers, arrays, slices, structs, and maps with keys that are strings or integers. All fields must be exported. They
// are stored under the names in their json or cbor tags, or else under their own.
//
// A record comes back equal to what was put, and equal records have the same bytes.
// Equal means what it does for reflect.DeepEqual, except that a big.Int counts by its value, and a time by its
// instant. Times come back in UTC. Put refuses a time outside the years 0 to 9999 in UTC, and a pointer to a nil pointer,
// slice or map. The tag options omitzero and omitempty both leave out a field that equals its zero value. Other options have
// no effect, and neither have methods such as IsZero and MarshalCBOR. Spec X21 describes how edition 0 differs.
//
// The stored bytes are part of the rules. To add a field in a new version, give it the tag option omitzero, and leave it
// zero in earlier versions. Do not change what a key function returns. The next section covers other changes of fields.
//
// # Errors
//
// The constructors panic if a name or a type is unfit. A read that cannot be answered ends the operation or query with an
// error, as a limit of package state does. That happens if an index is not ready, a prefix does not match the key's
// type, or a stored record does not match the record's. A stored record does not match if it has a field that the type lacks,
// or a value that does not fit into its field. In a table with indexes, Put and Delete read the old record to find its
// entries, so they fail too until a release restores the type.
package table
