package adapter

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// CometBFT executes no further heights while its indexer is busy, whereas the adapter's index may fall behind without
// limit. That would leave work undone at the end of a measurement. So the clients of a replica pause whenever its
// index has not reached a height within indexLag.
const indexLag = 200 * time.Millisecond

// boundLag pauses the replica's clients as described above, until ctx ends.
func (r *replica) boundLag(ctx context.Context, address string) {
	for ctx.Err() == nil {
		due := r.height.Load()
		time.Sleep(indexLag)
		if indexedThrough(address) >= due {
			continue
		}
		resumed := make(chan struct{})
		r.resumed.Store(&resumed)
		for ctx.Err() == nil && indexedThrough(address) < due {
			time.Sleep(indexLag / 10)
		}
		close(resumed)
	}
}

// awaitIndex waits while the replica's clients pause, or until ctx ends.
func (r *replica) awaitIndex(ctx context.Context) {
	if resumed := r.resumed.Load(); resumed != nil {
		select {
		case <-*resumed:
		case <-ctx.Done():
		}
	}
}

// indexedThrough returns the last height in the index of the replica at an RPC address, or 0 if it does not answer.
func indexedThrough(address string) int64 {
	res, err := http.Get("http://" + address + "/status")
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	var status struct {
		Result struct {
			Twothirds struct {
				Height int64 `json:"indexed_through,string"`
			}
		}
	}
	if json.NewDecoder(res.Body).Decode(&status) != nil {
		return 0
	}
	return status.Result.Twothirds.Height
}
