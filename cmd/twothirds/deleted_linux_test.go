package main

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// deletion starts the cluster of docs/backup.md with a key for backups, and defines the steps of the tests below.
const deletion = `twothirds testnet --out net --port 7600 --admin-port 7700 > /dev/null
key=$(twothirds key --out backup.pem)
start() { myapp --config net/replica$1/node.toml $2 >> net/replica$1/output 2>&1 & echo $! > net/replica$1/pid; }
stop()  { kill $(cat net/replica$1/pid); wait $(cat net/replica$1/pid); }
page()  { curl -sf --noproxy '*' http://127.0.0.1:770$1/$2; }
ready() { until page $1 'readyz?exclude=voting' > /dev/null; do sleep 0.1; done; }
lost()  { until page $1 status | jq -er '.problems[] | select(.kind == "deleted").text | split(" ")[0]'; do sleep 0.1; done; }
saved() { until ls net/replica$1/log/files/certificate-* > /dev/null 2>&1; do sleep 0.1; done; }
save()  { for i in 0 1 2 3; do saved $i; done; twothirds backup save saved.backup --genesis net/genesis.toml --key backup.pem > /dev/null; }
for i in 0 1 2 3; do echo "backup_keys = [\"$key\"]" >> net/replica$i/node.toml; start $i; done
for i in 0 1 2 3; do ready $i; done`

// newSegments gives each log a second segment with blocks.
const newSegments = `for i in 0 1 2 3; do stop $i; done; for i in 0 1 2 3; do start $i; done; for i in 0 1 2 3; do ready $i; done`

// deleteEverywhere deletes paths in each replica's directory, and requires that every replica notices that.
func deleteEverywhere(paths string) string {
	return `for i in 0 1 2 3; do (cd net/replica$i; rm -r ` + paths + `); lost $i > /dev/null; page $i livez > /dev/null; done
		if page 0 readyz || twothirds status --genesis net/genesis.toml > /dev/null; then echo healthy; fi`
}

// The steps of docs/recovery.md lose no acknowledged operation, although all replicas have lost their files.
func TestDeletedFilesGuide(t *testing.T) {
	guideTest(t)
	tool(t, "curl")
	tool(t, "jq")
	copySegment := regexp.MustCompile("(?s)```bash\n(kill -STOP.*?)```").FindStringSubmatch(guides(t, "members.md"))[1]
	rescue := `for i in 0 1 2 3; do pid=$(cat net/replica$i/pid); segment=$(lost $i)` + "\n" + copySegment + `wait $pid || true; start $i; ready $i; done`
	const restart = `for i in 0 1 2 3; do stop $i; start $i; ready $i; done`
	const reset = `for i in 0 1 2 3; do stop $i; myapp state reset net/replica$i/node.toml --keep-snapshots > /dev/null; start $i; ready $i; done`
	const replace = `for i in 0 1 2 3; do
			if stop $i; then echo "it has stopped without an error"; fi
			twothirds member successor --config net/replica$i/node.toml > /dev/null
			start $i --bootstrap
			keys=$(for j in 0 1 2 3; do [ $j = $i ] || echo --key net/replica$j/key.pem; done)
			twothirds member sign net/replica$i/plan.toml --genesis net/genesis.toml $keys > /dev/null
			twothirds member apply net/replica$i/plan.toml --genesis net/genesis.toml > /dev/null
			ready $i
		done`
	const restore = `save; for i in 0 1 2 3; do stop $i || true; done; mv net old
		twothirds backup restore saved.backup --genesis old/genesis.toml --out net --port 7600 --admin-port 7700 > /dev/null
		for i in 0 1 2 3; do start $i; done; for i in 0 1 2 3; do ready $i; done`
	for _, c := range []struct {
		name  string
		long  bool
		steps []string
	}{
		{"copy the segments", false, []string{newSegments, deleteEverywhere("log log.app"), "save", rescue}},
		{"restore", true, []string{deleteEverywhere("log"), restore}},
		{"restore a snapshot", true, []string{newSegments, deleteEverywhere("log log.app"), restore}},
		{"replace the members", true, []string{newSegments, deleteEverywhere("log"), "save", replace}},
		{"older segments", true, []string{newSegments, deleteEverywhere("$(ls log/*.wal | head -n -1)"), "save", restart}},
		{"states", true, []string{deleteEverywhere("log.app/db/*"), reset}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.long {
				longtest.Only(t)
			}
			var text strings.Builder
			text.WriteString(shBlock(deletion))
			for _, step := range c.steps {
				text.WriteString(shBlock(step))
			}
			text.WriteString(shBlock("for i in 0 1 2 3; do stop $i; done"))
			var n counter

			followGuide(t, text.String(), func(ctx context.Context, dir, commands string) {
				client, _ := dialWithNewKey(t, filepath.Join(dir, "net"))
				require.NoError(t, n.add(ctx, client), "after\n%s", commands)
			})

			require.EqualValues(t, 1+len(c.steps), n)
		})
	}
}
