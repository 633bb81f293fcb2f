//go:build !unix

package limits

import "math"

// descriptorLimit returns how many files the process may open, which this system does not limit.
func descriptorLimit() int { return math.MaxInt32 }
