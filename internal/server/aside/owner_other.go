//go:build !unix

package aside

import "io/fs"

func owner(fs.FileInfo) uint32 { return 0 }
