package main

import (
	"context"
	"time"
)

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
		snapshots, err := s.cluster.Snapshots(ctx, id)
		if err != nil {
			return usage{}, err
		}
		u.replica += cpu / time.Duration(len(replicas))
		u.snapshots += float64(snapshots) / float64(len(replicas))
	}
	return u, nil
}

func (u usage) minus(before usage) usage {
	return usage{
		replica: u.replica - before.replica, gateway: u.gateway - before.gateway, snapshots: u.snapshots - before.snapshots,
		placed: u.placed - before.placed, refused: u.refused - before.refused,
	}
}
