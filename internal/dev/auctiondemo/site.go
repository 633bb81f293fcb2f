package main

import (
	"encoding/json"
	"io/fs"
	"net/http"
)

// settings tell the page how to reach the cluster and to verify its proofs.
type settings struct {
	Gateways   []string `json:"gateways"`
	Deployment string   `json:"deployment"`
	Genesis    string   `json:"genesis"`
}

// site serves the page's files and its settings.json.
func site(page fs.FS, s settings) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(page))
	mux.HandleFunc("GET /settings.json", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(s)
	})
	return mux
}
