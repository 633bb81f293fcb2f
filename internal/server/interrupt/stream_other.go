//go:build !unix

package interrupt

import "os"

// hungUp is never needed on systems that send neither SIGPIPE nor SIGHUP.
func hungUp(*os.File, os.FileMode) bool { return false }
