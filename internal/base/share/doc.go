// Package share keeps an account of the work that each source has caused. It is pure: callers supply the time.
package share
