package access

// Index has the methods of a table.Index that the store needs.
type Index interface{}

// Sealed is implemented only by the types that embed a Seal.
type Sealed interface{ unseal() Index }

// Seal lets package table pass an Index through the application, without any exported method.
type Seal struct{ sealed Index }

// NewSeal returns the Seal of an Index.
func NewSeal(x Index) Seal { return Seal{x} }

func (s Seal) unseal() Index { return s.sealed }

// Unseal returns the argument of NewSeal.
func Unseal(s Sealed) Index { return s.unseal() }
