package message

// BudgetLevel is the feature level from which each block has a budget, and postpones the operations that do not fit
// (spec X14).
const BudgetLevel = 3

// Postponement is the result of a ReplyPostponed (spec X15).
type Postponement struct {
	// Executed is how many of the request's operations were executed. The ones after them were not, and never will be
	// under this request's number.
	Executed uint8
	// Forgotten says that the results of the executed operations are no longer available. Otherwise they come in
	// replies of their own.
	Forgotten bool
}

// Append appends the encoding, which has one byte for each field.
func (p Postponement) Append(b []byte) []byte {
	if p.Forgotten {
		return append(b, p.Executed, 1)
	}
	return append(b, p.Executed, 0)
}

// ParsePostponement parses the result of a ReplyPostponed, and reports whether it is valid for a request with count
// operations.
func ParsePostponement(result []byte, count int) (Postponement, bool) {
	if len(result) != 2 || int(result[0]) >= count || result[1] > 1 {
		return Postponement{}, false
	}
	return Postponement{Executed: result[0], Forgotten: result[1] == 1}, true
}
