package interrupt

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// step is something that happens to a command.
type step func(*testing.T)

// raise signals the calling thread, so the signal is neither delayed nor merged with the next one.
func raise(s syscall.Signal) step {
	return func(t *testing.T) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		require.NoError(t, unix.Tgkill(os.Getpid(), unix.Gettid(), s))
		barrier := make(chan os.Signal, 1)
		signal.Notify(barrier, syscall.SIGUSR1)
		signal.Stop(barrier) // It waits for the deliveries in progress.
	}
}

func closePipe(fd int) step {
	return func(t *testing.T) {
		r, w, err := os.Pipe()
		require.NoError(t, err)
		require.NoError(t, unix.Dup3(int(w.Fd()), fd, 0))
		require.NoError(t, r.Close())
	}
}

func closeTerminal(t *testing.T) {
	master, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	require.NoError(t, unix.IoctlSetPointerInt(master, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(master, unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := unix.Open(fmt.Sprint("/dev/pts/", number), unix.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	require.NoError(t, unix.Dup3(terminal, 2, 0))
	require.NoError(t, unix.Close(master))
}

// Each case runs in a process of its own. If its work completes, its status is 100 plus the signal that Run returns.
func TestWaysToEnd(t *testing.T) {
	const childEnv, undisturbed, killed = "TWOTHIRDS_TEST_SIGNALS", 100, -1
	ctrlC, term, hup, pipe := raise(syscall.SIGINT), raise(syscall.SIGTERM), raise(syscall.SIGHUP), raise(syscall.SIGPIPE)
	write := func(*testing.T) { fmt.Println() }
	replica := func(*testing.T) { Reload(false) }
	dev := func(*testing.T) { Reload(true) }
	immediately := func(*testing.T) { Immediately() }
	for name, c := range map[string]struct {
		steps  []step
		status int
	}{
		"two interrupts":           {[]step{ctrlC, ctrlC}, undisturbed + 2},
		"three interrupts":         {[]step{ctrlC, ctrlC, ctrlC}, 130},
		"timeout":                  {[]step{term, term}, undisturbed + 15},
		"hangups":                  {[]step{closeTerminal, hup, hup, hup}, undisturbed + 1},
		"nohup":                    {[]step{hup}, undisturbed},
		"closed output":            {[]step{closePipe(1), write, write, write}, undisturbed + 13},
		"broken connection":        {[]step{pipe}, undisturbed},
		"disowned":                 {[]step{closeTerminal, pipe}, undisturbed},
		"replica without output":   {[]step{replica, closePipe(1), pipe}, undisturbed},
		"replica without log":      {[]step{replica, closePipe(2), pipe}, undisturbed + 13},
		"replica without terminal": {[]step{replica, closeTerminal, hup}, undisturbed},
		"SIGPIPE is ignored":       {[]step{replica, closePipe(2), pipe}, undisturbed},
		"dev reloads":              {[]step{dev, hup}, undisturbed},
		"dev without terminal":     {[]step{dev, closeTerminal, hup}, undisturbed + 1},
		"immediately":              {[]step{immediately, term}, killed},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(childEnv) != "" {
				if name == "SIGPIPE is ignored" {
					signal.Ignore(syscall.SIGPIPE)
				}
				s, _ := Run(t.Context(), func(ctx context.Context) error {
					for _, step := range c.steps {
						step(t)
					}
					if c.status != undisturbed {
						<-ctx.Done()
					}
					return nil
				})
				os.Exit(undisturbed + int(s))
			}
			signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // The child must not inherit a nohup of the tests.
			line := []string{os.Args[0], "-test.run=" + t.Name() + "$", fmt.Sprint("-test.timeout=", time.Minute)}
			if name == "nohup" {
				line = append([]string{"nohup"}, line...)
			}
			cmd := exec.Command(line[0], line[1:]...)
			cmd.Env = append(os.Environ(), childEnv+"=1")
			output, err := cmd.CombinedOutput()
			require.NotNil(t, cmd.ProcessState, err)
			require.Equal(t, c.status, cmd.ProcessState.ExitCode(), string(output))
		})
	}
}
