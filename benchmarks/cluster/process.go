package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
)

// The benchmark controls a replica process with JSON over its standard input and output. It sends the spec, then the
// addresses of all replicas, and then requests for reports and commands that inject or heal failures. The process of a
// client flood starts with its first question, and answers later ones with its effects.
type question struct {
	Spec  *spec              `json:"spec,omitempty"`
	Addrs []string           `json:"addrs,omitempty"`
	Fail  benchmarks.Failure `json:"fail,omitempty"`
	Heal  bool               `json:"heal,omitempty"`

	Memory bool       `json:"memory,omitempty"`
	Flood  *floodSpec `json:"flood,omitempty"`
}

type answer struct {
	Addr   string            `json:"addr,omitempty"`
	Report report            `json:"report"`
	Memory benchmarks.Memory `json:"memory"`
	Err    string            `json:"err,omitempty"`
}

// Serve is the main function of a replica's process. It returns when in reaches its end.
func Serve(in io.Reader, out io.Writer) error {
	var r *replica
	var flood *inject.ClientFlood
	var stopFlood func()
	defer func() {
		if stopFlood != nil {
			stopFlood()
		}
		if r != nil {
			_ = r.close()
		}
	}()
	questions, answers := json.NewDecoder(in), json.NewEncoder(out)
	for {
		var q question
		if err := questions.Decode(&q); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var a answer
		var err error
		switch {
		case q.Spec != nil:
			var made *replica
			if made, err = prepare(*q.Spec, nil, nil); err == nil {
				r, a.Addr = made, made.addr()
			}
		case q.Flood != nil:
			flood, stopFlood, err = q.Flood.start(nil)
		case flood != nil:
			a.Report.Effects = flood.Effects()
		case q.Memory:
			a.Memory = benchmarks.ProcessMemory()
		case r == nil:
			err = errors.New("the replica has not received its spec")
		case q.Addrs != nil:
			err = r.run(q.Addrs)
		case q.Fail != "":
			err = r.faults.Fail(q.Fail)
		case q.Heal:
			r.faults.Heal()
		default:
			a.Report, err = r.ownReport()
		}
		if err != nil {
			a.Err = err.Error()
		}
		if err := answers.Encode(&a); err != nil {
			return err
		}
	}
}

// answerLimit is the time allowed for a replica to report or to stop.
const answerLimit = 10 * time.Second

// ownReport returns the replica's report with the CPU time and allocations of its process.
func (r *replica) ownReport() (report, error) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	rep, err := r.report(ctx)
	rep.Counters = inject.WithProcess(rep.Counters)
	return rep, err
}

// process is a replica in a process of its own.
type process struct {
	*harness.Process

	mu        sync.Mutex
	questions *json.Encoder
	answers   *json.Decoder
}

// spawn starts a replica process that listens but does not answer yet.
func spawn(s spec) (p *process, addr string, err error) {
	return startProcess(&s.Config, "replica"+strconv.Itoa(s.Self), question{Spec: &s})
}

// startProcess starts a process within the configured quota and sends it the first question.
func startProcess(cfg *Config, name string, first question) (p *process, addr string, err error) {
	cmd := exec.Command(cfg.Command[0], cfg.Command[1:]...) //nolint:gosec // the caller's own program
	if cfg.Procs > 0 {
		cmd.Env = append(os.Environ(), "GOMAXPROCS="+strconv.Itoa(cfg.Procs))
	}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, "", err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, "", err
	}
	p = &process{questions: json.NewEncoder(in), answers: json.NewDecoder(out)}
	p.Process, err = harness.StartProcess(cmd, harness.ProcessOptions{Output: filepath.Join(cfg.Dir, name+".out"), Quota: cfg.Quota})
	if err != nil {
		return nil, "", err
	}
	a, err := p.ask(first)
	if err != nil {
		return nil, "", errors.Join(err, p.Kill())
	}
	return p, a.Addr, nil
}

func (p *process) ask(q question) (answer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var a answer
	if err := p.questions.Encode(&q); err != nil {
		return a, err
	}
	if err := p.answers.Decode(&a); err != nil {
		return a, fmt.Errorf("read from replica process: %w", err)
	}
	if a.Err != "" {
		return a, errors.New(a.Err)
	}
	return a, nil
}

func (p *process) run(addrs []string) error {
	_, err := p.ask(question{Addrs: addrs})
	return err
}

func (p *process) report(context.Context) (report, error) {
	a, err := p.ask(question{})
	if err != nil && a.Err == "" { // the pipes are closed
		return report{Err: "its process has ended: " + err.Error()}, nil
	}
	return a.Report, err
}

func (p *process) memory() (benchmarks.Memory, error) {
	a, err := p.ask(question{Memory: true})
	return a.Memory, err
}

func (p *process) fail(how benchmarks.Failure) error {
	_, err := p.ask(question{Fail: how})
	return err
}

func (p *process) heal() error {
	_, err := p.ask(question{Heal: true})
	return err
}
