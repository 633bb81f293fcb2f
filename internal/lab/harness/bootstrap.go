package harness

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

// bootstrap is the only text that a host's shell sees. It prints the prompt, and reads the parent directory, the size
// of the agent and the agent from its input. It is one line without inner single quotes, so any login shell passes it
// on. It exits with exitDirectory if the directory cannot hold a program.
const bootstrap = `sh -c 'trap : HUP INT TERM PIPE; echo; echo ` + prompt + `; IFS= read -r p && read -r n || exit; ` +
	`umask 077 && p=${p:-${TMPDIR:-/tmp}} && mkdir -p -- "$p" && cd -- "$p" && d=$(mktemp -d "$PWD/` + runPrefix + `XXXXXXXX") || exit 73; ` +
	`if head -c "$n" >"$d/agent" && test $(wc -c <"$d/agent") -eq "$n" && chmod u+x "$d/agent" && test -x "$d/agent"; ` +
	`then "$d/agent" agent "$d"; s=$?; else s=73; fi; rm -f "$d/agent"; rmdir "$d" 2>/dev/null; exit $s'`

const (
	// The bootstrap and the agent each print a line, which tells them from whatever a login script prints or starts.
	prompt, greeting = "twothirds bootstrap ready", "twothirds agent ready"

	exitDirectory = 73  // EX_CANTCREAT of sysexits.h
	exitSSH       = 255 // ssh itself has failed
)

var errSilent = fmt.Errorf("no answer within %v", patience)

// login is the conversation with bootstrap.
type login struct {
	in      io.Writer
	answers *bufio.Reader

	limit    *time.Timer
	prompted bool
	noise    string // the last line that something else has printed
}

// run returns when the agent serves. If the host makes no progress for patience, run calls abort, which must break the
// streams, and returns errSilent.
func (l *login) run(p Place, abort func()) error {
	var expired atomic.Bool
	l.limit = time.AfterFunc(patience, func() {
		expired.Store(true)
		abort()
	})
	defer l.limit.Stop()
	err := l.upload(p)
	if expired.Load() {
		return errSilent
	}
	return err
}

// upload sends nothing before the prompt, because a shell that a login script has started would execute it.
func (l *login) upload(p Place) error {
	if err := l.expect(prompt); err != nil {
		return err
	}
	l.prompted = true
	self, _ := os.Executable()
	f, err := os.Open(cmp.Or(p.Agent, self))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	header := strings.NewReader(fmt.Sprintf("%s\n%d\n", p.Dir, info.Size()))
	if _, err := io.Copy(l, io.MultiReader(header, f)); err != nil {
		return err
	}
	return l.expect(greeting)
}

// Write postpones the time limit, so that a slow upload is not taken for a stalled one.
func (l *login) Write(b []byte) (int, error) {
	l.limit.Reset(patience)
	return l.in.Write(b)
}

// expect skips the output up to a line that ends with text.
func (l *login) expect(text string) error {
	for {
		line, _, err := l.answers.ReadLine()
		if err != nil || strings.HasSuffix(string(line), text) {
			return err
		}
		l.noise = cmp.Or(string(line), l.noise)
	}
}

// advice says what to do about a failed login, after which ssh had this exit status.
func (l *login) advice(status int) string {
	switch {
	case status == exitSSH:
		return "ssh must reach the host, and log in without a prompt"
	case !l.prompted:
		text := "the login did not run the command; check for a ForceCommand, and for a login script that reads input or starts another shell"
		if l.noise != "" {
			text += fmt.Sprintf("; its last output was %.200q", l.noise)
		}
		return text
	case status == exitDirectory:
		return "the host's directory is not writable, is full or forbids executables (noexec); choose another with --temp-dir"
	case status < 0:
		return "the upload or the agent's start did not finish; check the connection and the host's disk"
	}
	return "a host of another platform needs --agent"
}
