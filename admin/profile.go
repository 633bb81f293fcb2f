package admin

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
)

// Package net/http/pprof is not used, because importing it adds its routes to http.DefaultServeMux. Every program that
// embeds a replica and serves that mux would then publish its profiles.

// secondsMax bounds the length of a processor profile or a trace, so that it ends within the server's write timeout.
const secondsMax = 50

// serveProfile serves the routes that `go tool pprof` and `go tool trace` expect.
func serveProfile(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	switch name, query := req.PathValue("profile"), req.URL.Query(); {
	case name == "":
		fmt.Fprint(w, "profile?seconds=30\ntrace?seconds=1\n")
		for _, p := range pprof.Profiles() {
			fmt.Fprintln(w, p.Name())
		}
	case name == "profile":
		record(w, req, "30", pprof.StartCPUProfile, pprof.StopCPUProfile)
	case name == "trace":
		record(w, req, "1", trace.Start, trace.Stop)
	case pprof.Lookup(name) == nil:
		http.Error(w, "no such profile; /debug/pprof/ lists them", http.StatusNotFound)
	case query.Has("seconds"):
		http.Error(w, "this profile takes no seconds; fetch it twice and compare with go tool pprof -base", http.StatusBadRequest)
	default:
		debug, _ := strconv.Atoi(query.Get("debug"))
		if debug == 0 {
			w.Header().Set("Content-Type", "application/octet-stream")
		}
		if query.Get("gc") == "1" {
			runtime.GC()
		}
		_ = pprof.Lookup(name).WriteTo(w, debug)
	}
}

// record serves what the runtime writes between start and stop.
func record(w http.ResponseWriter, req *http.Request, usual string, start func(io.Writer) error, stop func()) {
	seconds, err := strconv.Atoi(cmp.Or(req.URL.Query().Get("seconds"), usual))
	if err != nil || seconds < 1 || seconds > secondsMax {
		http.Error(w, fmt.Sprintf("seconds must be a whole number from 1 to %d", secondsMax), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if err := start(w); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	defer stop()
	adminserver.Pause(req.Context(), time.Duration(seconds)*time.Second)
}
