//go:build !linux

package harness

func checkDisks() error                   { return errNeedsLinux }
func createDisk(string) error             { return errNeedsLinux }
func syncDisk(string) error               { return errNeedsLinux }
func cutPower(string, func() error) error { return errNeedsLinux }
func fillDisk(string) error               { return errNeedsLinux }
func removeDisk(string, bool) error       { return nil }
