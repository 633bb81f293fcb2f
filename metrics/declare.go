package metrics

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

// This file declares every metric. A label's values come from a fixed list or are the ids of current members. The
// tables in docs/metrics.md are generated from it: go test ./metrics -run Tables -rewrite.

var (
	buildMetrics   = &group{prefix: "twothirds_"}
	replicaMetrics = &group{prefix: "twothirds_", labels: []string{"replica", "replica_id"}}
	clientMetrics  = &group{prefix: "twothirds_client_"}
	gatewayMetrics = &group{prefix: "twothirds_gateway_"}
	httpMetrics    = &group{prefix: "twothirds_http_"}

	certificateMetrics = &group{prefix: "twothirds_certificate_"}
)

var buildInfo = buildMetrics.add(gauge, "build_info", "Always 1. The labels identify the build.", "version", "revision", "goversion")

// Metrics of a replica.
var (
	running   = replicaMetrics.add(gauge, "running", "1 while the replica runs, and 0 once it has stopped.")
	stopped   = replicaMetrics.add(gauge, "stopped", "1, and present only once the replica has stopped. The reason is closed, state_transfer, removed, disk_full, disk, application or protocol.", "reason")
	condition = replicaMetrics.add(gauge, "condition", "1 for the condition that the replica is in, as on the status page, and otherwise 0.", "condition")
	isLearner = replicaMetrics.add(gauge, "is_learner", "1 if the replica has lost its votes and never votes again.")

	ready       = replicaMetrics.add(gauge, "ready", "1 if the replica passes all of its health checks.")
	loopAge     = replicaMetrics.add(gauge, "loop_age_seconds", "Time since the protocol loop last ran. An idle loop runs once a second.")
	writeAge    = replicaMetrics.add(gauge, "log_write_age_seconds", "Time that the current write to the log has taken so far.")
	signerFails = replicaMetrics.add(gauge, "signer_failing", "1 if a vote or a connection to a member waits because the external signer fails.")
	problem     = replicaMetrics.add(gauge, "problem", "1 while the replica has a problem of this kind, which needs its operator.", "kind")

	operations  = replicaMetrics.add(counter, "operations_total", "Operations that the application has executed.")
	postponed   = replicaMetrics.add(counter, "postponed_operations_total", "Operations that clients must submit again, because they exceeded the budget of their block or needed the first clock readings.")
	throttled   = replicaMetrics.add(counter, "client_throttled_seconds_total", "Time for which connections of clients were not read because they crowded out blocks. Its rate is the number of paused connections.")
	paused      = replicaMetrics.add(counter, "client_paused_seconds_total", "Time for which connections of clients were not read because they sent invalid or useless requests. Its rate is the number of paused connections.")
	held        = replicaMetrics.add(counter, "held_requests_total", "Requests of clients that were held back because the agreed time was behind.")
	requests    = replicaMetrics.add(counter, "requests_total", "Requests in executed blocks, including duplicates. One request can hold several operations.")
	sourcesHeld = replicaMetrics.add(counter, "source_holds_total", "Times that this replica, as the primary, made a request wait because its source was over its share of the executor.")
	stages      = replicaMetrics.add(histogram, "request_stage_duration_seconds", "Time that requests spend in a stage: propose (sampled), agree, wait or execute.", "stage")
	pending     = replicaMetrics.add(gauge, "pending_requests", "Requests in the pool.")
	reads       = replicaMetrics.add(counter, "reads_total", "Queries answered, by kind: linearizable, stale, ordered or local.", "kind")
	bodies      = replicaMetrics.add(counter, "received_blocks_total", "Blocks received from other replicas, by way: whole, pieces or pulled.", "way")
	rejections  = replicaMetrics.add(counter, "rejected_requests_total", "Requests rejected, by reason: busy, application, session_expired, sessions_full or outside_window.", "reason")
	busy        = replicaMetrics.add(gauge, "application_busy_seconds", "Time that the application has spent in its current call.")

	viewsOpen    = replicaMetrics.add(gauge, "query_views", "Open state views.")
	viewsAwaited = replicaMetrics.add(gauge, "waiting_reads", "Reads that wait for a view.")
	longestQuery = replicaMetrics.add(gauge, "longest_query_seconds", "Age of the oldest query on a view.")
	interrupted  = replicaMetrics.add(counter, "interrupted_queries_total", "Interrupted queries, by cause: caller_left, timeout or displaced.", "cause")

	sessions    = replicaMetrics.add(gauge, "sessions", "Sessions in the session table, including those of members.")
	sessionsMax = replicaMetrics.add(gauge, "sessions_limit", "Client sessions that the session table can hold.")

	decided  = replicaMetrics.add(gauge, "decided_block", "The last decided block.")
	executed = replicaMetrics.add(gauge, "executed_block", "The last executed block.")
	stable   = replicaMetrics.add(gauge, "stable_block", "The block of the last stable checkpoint.")
	disputed = replicaMetrics.add(gauge, "checkpoint_disputed", "1 if members have signed different states for a checkpoint that is not stable.")

	view        = replicaMetrics.add(gauge, "view", "The current view. Views start at 0 in each epoch.")
	isPrimary   = replicaMetrics.add(gauge, "is_primary", "1 if the replica is the primary of the view that it is in.")
	viewChanges = replicaMetrics.add(counter, "view_changes_total", "Views that the replica has left, by reason.", "reason")
	handovers   = replicaMetrics.add(counter, "term_handovers_total", "Views that the replica has entered after the planned end of a term.")
	viewTimeout = replicaMetrics.add(gauge, "view_timeout_seconds", "The current view timeout.")

	primaryOperations = replicaMetrics.add(counter, "primary_operations_total", "Operations in the decided blocks that a member has proposed, including duplicates.", "primary")
	primarySeconds    = replicaMetrics.add(counter, "primary_seconds_total", "Time for which a member was the primary, including the view changes that led to it.", "primary")
	primaryWait       = replicaMetrics.add(gauge, "primary_longest_wait_seconds", "The longest that a request or block has waited here in a member's latest turn as the primary.", "primary")
	primarySlow       = replicaMetrics.add(gauge, "primary_slow", "1 if requests have waited far longer here in several of a member's recent turns than under other members.", "primary")
	shortTerms        = replicaMetrics.add(counter, "primary_short_terms_total", "Terms of a member that have ended early, because somebody complained of long waits.", "primary")
	complaints        = replicaMetrics.add(counter, "complaints_total", "Terms that have ended early, by who complained first: a member's id, or client. The log names the client.", "from")
	avoided           = replicaMetrics.add(gauge, "primary_avoided", "1 if the replica avoids a member, because it is listed or convicted.", "primary")

	epoch     = replicaMetrics.add(gauge, "epoch", "Changes of members that the replica knows of.")
	changes   = replicaMetrics.add(gauge, "member_changes_left", "Further changes that the history of members can hold, if their number stays the same.")
	members   = replicaMetrics.add(gauge, "members", "Members of the current epoch.")
	power     = replicaMetrics.add(gauge, "voting_power", "The voting power of this member in the current epoch.")
	tolerated = replicaMetrics.add(gauge, "faults_tolerated", "The voting power that may be faulty in this epoch, f.")
	margin    = replicaMetrics.add(gauge, "fault_margin", "Voting power of the responsive members beyond a quorum. Negative means no quorum.")
	evidence  = replicaMetrics.add(gauge, "evidence", "Proofs that the replica holds of a member's misbehaviour.", "culprit")
	level     = replicaMetrics.add(gauge, "feature_level", "The active feature level.")
	appLevel  = replicaMetrics.add(gauge, "application_version", "The application version that executed the last block.")

	peerConnected  = replicaMetrics.add(gauge, "peer_connected", "1 if a connection to the peer is open, which does not show that the peer works.", "peer")
	peerResponsive = replicaMetrics.add(gauge, "peer_responsive", "1 if the peer's protocol loop has recently answered a ping. A learner never answers.", "peer")
	peerRoundTrip  = replicaMetrics.add(gauge, "peer_round_trip_seconds", "Smoothed round-trip time to the peer's protocol loop.", "peer")
	peerLag        = replicaMetrics.add(gauge, "peer_lag_blocks", "Blocks decided here beyond the last one that the peer has reported. Absent until it reports.", "peer")
	peerSent       = replicaMetrics.add(counter, "peer_sent_bytes_total", "Bytes sent to the peer.", "peer")
	peerReceived   = replicaMetrics.add(counter, "peer_received_bytes_total", "Bytes received from the peer.", "peer")
	peerPaused     = replicaMetrics.add(counter, "peer_paused_seconds_total", "Time for which the peer's connection was not read because it sent invalid or useless messages. If it keeps rising, the peer is faulty.", "peer")
	clients        = replicaMetrics.add(gauge, "connected_clients", "Open connections to clients.")
	dropped        = replicaMetrics.add(counter, "dropped_messages_total", "Messages and forwarded requests ignored, by reason. Only the reason invalid shows a fault of the sender.", "reason")
	signatures     = replicaMetrics.add(counter, "verified_signatures_total", "Signatures verified.")

	syncs    = replicaMetrics.add(histogram, "log_sync_duration_seconds", "Time to write a batch of records to the log and sync it.")
	logFirst = replicaMetrics.add(gauge, "log_first_block", "The block from which the log is complete.")
	diskUsed = replicaMetrics.add(gauge, "disk_used_bytes", "Disk usage, by kind: log, snapshots or state.", "kind")
	diskFree = replicaMetrics.add(gauge, "disk_free_bytes", "Free space on the file system of the log or of the state, whichever has less. Absent if that is unknown.")

	stateLookups = replicaMetrics.add(counter, "state_lookups_total", "Keys that package state has looked up in its cache of values and its filter of keys, by result: hit or miss.", "result")
	stateBacklog = replicaMetrics.add(gauge, "state_compaction_backlog_bytes", "Bytes that the database of package state has yet to compact, by Pebble's estimate.")

	snapshots        = replicaMetrics.add(histogram, "snapshot_duration_seconds", "Time to write a snapshot.")
	snapshotPauses   = replicaMetrics.add(histogram, "snapshot_pause_duration_seconds", "Time for which a snapshot pauses execution.")
	snapshotFailures = replicaMetrics.add(counter, "snapshot_failures_total", "Snapshots that could not be written or failed their test.")
	snapshotsBlocked = replicaMetrics.add(gauge, "compaction_blocked", "1 if snapshots differ or do not restore, which can hold up log compaction, by reason: differ or unrestorable.", "reason")
	transferLeft     = replicaMetrics.add(gauge, "state_transfer_remaining_bytes", "Bytes of a snapshot that the replica has yet to download.")
)

// Metrics of a client.
var (
	clientOperations = clientMetrics.add(counter, "operations_total", "Operations that have a result.")
	clientUnknown    = clientMetrics.add(counter, "unknown_outcomes_total", "Operations whose caller stopped waiting before the outcome was known.")
	clientLatency    = clientMetrics.add(histogram, "operation_duration_seconds", "Time until an operation has an outcome, counted from the first operation of its request.")
	clientWaiting    = clientMetrics.add(gauge, "waiting_operations", "Operations without an outcome, by state: queued or outstanding.", "state")
	clientReads      = clientMetrics.add(counter, "reads_total", "Reads, by kind: unordered or ordered.", "kind")
	clientReadTimes  = clientMetrics.add(histogram, "read_duration_seconds", "Time that a read takes, for one call in 16.")
	clientRequests   = clientMetrics.add(counter, "requests_total", "Requests sent. One request can hold several operations.")
	clientResent     = clientMetrics.add(counter, "retransmissions_total", "Retransmissions of requests.")
	clientBusy       = clientMetrics.add(counter, "busy_replies_total", "Requests that a replica's admission control has rejected.")
	clientSessions   = clientMetrics.add(counter, "sessions_total", "Sessions opened.")
	clientRefused    = clientMetrics.add(gauge, "refused", "1 if the replicas refuse the client, by reason: key_not_allowed, connection_limit, sessions_full or key_in_use.", "reason")
	clientConnected  = clientMetrics.add(gauge, "peer_connected", "1 if a connection to the replica is open.", "peer")
	clientDisagreed  = clientMetrics.add(counter, "peer_wrong_replies_total", "Replies of the replica that contradicted the accepted result.", "peer")
)

// Metrics of a gateway.
var (
	gatewayConnections = gatewayMetrics.add(gauge, "connections", "Open connections of Redis clients.")
	gatewayAccepted    = gatewayMetrics.add(counter, "connections_accepted_total", "Connections accepted.")
	gatewayRefused     = gatewayMetrics.add(counter, "connections_refused_total", "Connections refused because too many were open.")
	gatewayCommands    = gatewayMetrics.add(counter, "commands_total", "Redis commands that the cluster has executed.")
	gatewayBatches     = gatewayMetrics.add(counter, "batches_total", "Batches of commands sent to the cluster, by kind: operation or query.", "kind")
	gatewayFailed      = gatewayMetrics.add(counter, "failed_batches_total", "Batches of commands that ended with an error.")
)

// Metrics of an HTTP gateway.
var (
	httpRequests    = httpMetrics.add(counter, "requests_total", "Requests that have reached a route: operations, queries, events or openapi.json.", "route")
	httpProblems    = httpMetrics.add(counter, "problems_total", "Errors sent to callers, by the type of the problem.", "type")
	httpConnections = httpMetrics.add(gauge, "connections", "Open connections of callers.")
	httpCalls       = httpMetrics.add(gauge, "calls", "Operations and queries in flight.")
	httpHeld        = httpMetrics.add(counter, "held_calls_total", "Operations and queries that had to wait for spare capacity, because their token or address was over its share.")
	httpStreams     = httpMetrics.add(gauge, "streams", "Open streams of events.")
	httpKeyBytes    = httpMetrics.add(gauge, "idempotency_bytes", "Size of the stored idempotency keys and responses.")
	httpKeyBytesMax = httpMetrics.add(gauge, "idempotency_limit_bytes", "The size at which new idempotency keys are refused, or 0 if the gateway stores none.")
	httpKeyFailures = httpMetrics.add(counter, "idempotency_failures_total", "Failures of the store of idempotency keys, by reason: full, unwritable or damaged. Each failed attempt counts.", "reason")
)

// Metrics of a TLS server's certificates.
var (
	certificateExpiry   = certificateMetrics.add(gauge, "expiry_timestamp_seconds", "When the certificate in use expires, by role: server or client_ca. A chain expires with its first certificate to expire, and a file of authorities with its last.", "role")
	certificateExpiring = certificateMetrics.add(gauge, "expiring", "1 if the certificate in use is about to expire, or is not valid.", "role")
	certificateFailures = certificateMetrics.add(counter, "reload_failures_total", "Attempts to read the certificate's files that have failed. There is one attempt each second.", "role")
)

// The values of labels.
var (
	readKinds = [measure.ReadKinds]string{
		measure.ReadLinearizable: "linearizable", measure.ReadStale: "stale", measure.ReadOrdered: "ordered", measure.ReadLocal: "local",
	}
	interruptionCauses = []string{"caller_left", "timeout", "displaced"}

	rejectionReasons = [measure.RejectionKinds]string{
		measure.RejectedBusy: "busy", measure.RejectedByApplication: "application", measure.RejectedSessionExpired: "session_expired",
		measure.RejectedSessionsFull: "sessions_full", measure.RejectedOutsideWindow: "outside_window",
	}
	// The comments of the reasons are rows in docs/monitoring.md.
	viewChangeReasons = map[core.Cause]string{
		// The primary handed over at the end of its term. This is normal under load.
		core.CauseTerm: "term_ended",
		// The [term was short](#terms-are-short), because a client or member complained of long waits.
		core.CauseComplaint: "complaint",
		// Work was pending, and nothing was decided for a timeout.
		core.CauseSilent: "timeout",
		// The primary [exceeded its term](#a-primary-exceeds-its-term).
		core.CauseSlow: "slow_primary",
		// Requests waited much longer than under other primaries. The log names the member. A sudden overload can cause this
		// too.
		core.CauseNeglect: "neglect",
		// The next primary did not begin its view.
		core.CauseAbsent: "no_new_view",
		// Evidence convicted the primary.
		core.CauseProven: "byzantine_primary",
		// The primary gave up its view, as when it shuts down, lags, has restarted or makes no progress. A replica that has
		// not seen the whole term, or has a longer `term`, also counts a planned hand-over here.
		core.CauseRestart: "resigned",
		// This replica resigned because it was shutting down. Its peers count `resigned`.
		core.CauseHandover: "handover",
		// This replica declined its turn because it was far behind. Its peers count `resigned`.
		core.CauseBehind: "declined",
		// The next primary was skipped because it is down, unreachable or a learner.
		core.CauseDown: "primary_down",
		// The primary was skipped because this replica avoids it.
		core.CauseAvoided: "avoided",
		// The primary dispersed a block in invalid pieces, so it is faulty.
		core.CausePieces: "invalid_pieces",
		// The term ended, even without load, so that a backup that had crashed or started late could vote fully again.
		core.CauseMute: "backup_restarted",
		// Other replicas asked for the change.
		core.CauseOthers: "requested_by_others",
		// The other replicas were already in a later view.
		core.CauseUnseen: "behind",
	}
)

// group is the metrics of one collector.
type group struct {
	prefix string
	labels []string // that all of its metrics have
	list   []*metric
}

// metric is the declaration of one metric.
type metric struct {
	kind       kind
	name, help string
	labels     []string // without those of the group
	desc       *prometheus.Desc
}

type kind string

const (
	counter   kind = "counter"
	gauge     kind = "gauge"
	histogram kind = "histogram"
)

func (g *group) add(k kind, name, help string, labels ...string) *metric {
	m := &metric{kind: k, name: g.prefix + name, help: help, labels: labels}
	m.desc = prometheus.NewDesc(m.name, help, slices.Concat(g.labels, labels), nil)
	g.list = append(g.list, m)
	return m
}
