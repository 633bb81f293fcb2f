package harness

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"os/exec"
	"regexp"
	"slices"
	"time"
)

// hostPattern matches nothing that ssh could take for an option, or that the shell of a ProxyCommand would interpret.
var hostPattern = regexp.MustCompile(`^(ssh://)?(\w[\w.-]*@)*[\w:][\w.:-]*(=[\w:][\w.:-]*)?$`)

// sshOptions override what a user's configuration may set for interactive logins.
var sshOptions = []string{
	// Older versions of ssh lack some of these. A narrower pattern would replace the user's own.
	"IgnoreUnknown=*",
	// In a process group of its own, ssh survives an interrupt but cannot prompt at the terminal.
	"BatchMode=yes",
	// The session runs the bootstrap and nothing else, on streams that carry binary data.
	"RemoteCommand=none", "SessionType=default", "StdinNull=no", "ForkAfterAuthentication=no", "PermitLocalCommand=no",
	// A second login could not bind the same ports, and replicas have no use for the user's keys or display.
	"ClearAllForwardings=yes", "ForwardAgent=no", "ForwardX11=no",
	// An existing master is used. A new one would outlive the run, or end other sessions with its own.
	"ControlMaster=no",
	// ssh gives up before the harness does, because its message says more.
	"ConnectTimeout=50", "ServerAliveInterval=20",
}

func sshCommand(p Place, destination string) *exec.Cmd {
	line := slices.Clone(p.SSH)
	if len(line) == 0 {
		line = []string{"ssh"}
	}
	for _, option := range sshOptions {
		line = append(line, "-o", option)
	}
	line = append(line, "-T", "--", destination, bootstrap)
	return exec.Command(line[0], line[1:]...)
}

type duplex struct {
	io.Reader
	io.WriteCloser
}

// logins limits the connections that are being made, because sshd by default drops some beyond ten.
var logins = make(chan struct{}, 8)

// remoteHost starts an agent on a host. The messages of ssh go to the file log.
func remoteHost(ctx context.Context, p Place, destination, log string) (*host, error) {
	logins <- struct{}{}
	defer func() { <-logins }()
	cmd := sshCommand(p, destination)
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	ssh, err := StartProcess(cmd, ProcessOptions{Output: log})
	if err != nil {
		return nil, err
	}
	kill := func() { _ = ssh.Kill() }
	hangUp := func() error {
		defer time.AfterFunc(patience, kill).Stop()
		_ = in.Close()
		return ssh.Wait()
	}
	defer context.AfterFunc(ctx, kill)()
	answers := bufio.NewReaderSize(out, 64<<10)
	l := login{in: in, answers: answers}
	if err := l.run(p, kill); err != nil {
		ended := hangUp()
		if !errors.Is(err, errSilent) {
			err = cmp.Or(ended, err)
		}
		return nil, fmt.Errorf("start an agent on %s: %w\n%s", destination, cmp.Or(context.Cause(ctx), err), l.advice(ssh.State().ExitCode()))
	}
	h := &host{destination: destination, client: rpc.NewClient(duplex{answers, in})}
	h.close = func(keep bool) error {
		defer time.AfterFunc(lease, kill).Stop()
		_, err := ask[none](context.Background(), h, "Close", keep)
		ended := hangUp()
		if err != nil {
			return errors.Join(fmt.Errorf("clean up %s: %w; its data may remain in %s: copy what you need, "+
				"run 'twothirds clean' with the same hosts, and delete what is left", destination, err, cmp.Or(h.Dir, "its temporary directory")), ended)
		}
		return nil
	}
	return h, nil
}
