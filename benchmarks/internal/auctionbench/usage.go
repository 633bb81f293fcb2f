package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"
)

const snapshotsMetric = "twothirds_snapshot_duration_seconds_count"

// usage is what a service has done and used. The processor times are 0 except on Linux.
type usage struct {
	replica, gateway time.Duration // the first is the mean of the replicas
	snapshots        float64       // the mean of the replicas
	placed, refused  uint64
}

func (s *service) usage(ctx context.Context) (usage, error) {
	u := usage{placed: s.placed.Load(), refused: s.refused.Load()}
	u.gateway, _, _ = s.gateway.Usage()
	for _, id := range replicas {
		cpu, _, _ := s.cluster.Usage(id)
		snapshots, err := s.snapshots(ctx, id)
		if err != nil {
			return usage{}, fmt.Errorf("read %s of replica %d: %w", snapshotsMetric, id, err)
		}
		u.replica += cpu / time.Duration(len(replicas))
		u.snapshots += snapshots / float64(len(replicas))
	}
	return u, nil
}

func (s *service) snapshots(ctx context.Context, id int) (count float64, _ error) {
	metrics, err := s.cluster.Admin(ctx, id, http.MethodGet, "/metrics", nil)
	if err != nil {
		return 0, err
	}
	_, sample, _ := strings.Cut(string(metrics), "\n"+snapshotsMetric)
	_, value, _ := strings.Cut(sample, " ")
	_, err = fmt.Sscan(value, &count)
	return count, err
}

func (u usage) minus(before usage) usage {
	return usage{
		replica: u.replica - before.replica, gateway: u.gateway - before.gateway, snapshots: u.snapshots - before.snapshots,
		placed: u.placed - before.placed, refused: u.refused - before.refused,
	}
}
