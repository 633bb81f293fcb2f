package inject

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

const (
	// secretVariable is the environment variable that opens the control channel, for callers who know its value.
	secretVariable = "TWOTHIRDS_INJECT"
	// route is the path of the control channel at the admin address.
	route      = "/inject"
	commandMax = 4 << 10
)

// command is the body of a request. Each is answered with a reply.
type command struct {
	Secret string             `json:"secret"`
	Fail   benchmarks.Failure `json:"fail,omitempty"`
	Probe  benchmarks.Failure `json:"probe,omitempty"` // asks whether Fail supports it
	Heal   bool               `json:"heal,omitempty"`
	Memory bool               `json:"memory,omitempty"`
}

type reply struct {
	Counters    benchmarks.Counters `json:"counters"`
	Memory      benchmarks.Memory   `json:"memory"`
	Effects     uint64              `json:"effects"`
	Err         string              `json:"err,omitempty"`
	Unsupported bool                `json:"unsupported,omitempty"`
}

// server is a Replica with its control channel.
type server struct {
	Replica
	secret string // empty if the channel is closed
	liar   string // the value of --liar
}

// Route implements setup.Instruments.
func (s *server) Route(others http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != route || s.secret == "" {
			others.ServeHTTP(w, req)
			return
		}
		var c command
		err := json.NewDecoder(http.MaxBytesReader(w, req.Body, commandMax)).Decode(&c)
		if err != nil || subtle.ConstantTimeCompare([]byte(c.Secret), []byte(s.secret)) != 1 {
			http.Error(w, "only the program that started this replica may inject faults", http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(s.do(c)) // the caller notices a missing reply
	})
}

func (s *server) do(c command) (r reply) {
	var err error
	switch {
	case c.Fail != "":
		err = s.Fail(c.Fail)
	case c.Probe != "":
		s.mu.Lock()
		err = s.supports(c.Probe)
		s.mu.Unlock()
	case c.Heal:
		s.Heal()
	case c.Memory:
		r.Memory = benchmarks.ProcessMemory()
	default:
		r.Counters = WithProcess(s.Counters())
	}
	if err != nil {
		r.Err = err.Error()
		r.Unsupported = errors.Is(err, errors.ErrUnsupported)
	}
	r.Effects = s.Effects()
	return r
}
