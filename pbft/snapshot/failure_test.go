package snapshot_test

import (
	"bytes"
	"cmp"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// flakyDisk fails one call with errDisk.
type flakyDisk struct {
	storage.Files

	calls, failing int
}

func (d *flakyDisk) call() error {
	d.calls++
	if d.calls == d.failing {
		return errDisk
	}
	return nil
}

func (d *flakyDisk) OpenFile(name string) (storage.File, error) { return d.OpenWritable(name) }

func (d *flakyDisk) OpenWritable(name string) (storage.WritableFile, error) {
	if err := d.call(); err != nil {
		return nil, err
	}
	f, err := d.Files.OpenWritable(name)
	return flakyFile{f, d}, err
}

func (d *flakyDisk) RemoveFile(name string) error { return cmp.Or(d.call(), d.Files.RemoveFile(name)) }

type flakyFile struct {
	storage.WritableFile

	disk *flakyDisk
}

func (f flakyFile) ReadAt(b []byte, at int64) (int, error) {
	if err := f.disk.call(); err != nil {
		return 0, err
	}
	return f.WritableFile.ReadAt(b, at)
}

func (f flakyFile) WriteAt(b []byte, at int64) (int, error) {
	if err := f.disk.call(); err != nil {
		return 0, err
	}
	return f.WritableFile.WriteAt(b, at)
}

func (f flakyFile) Close() error { return cmp.Or(f.disk.call(), f.WritableFile.Close()) }

// download stores a snapshot of one chunk, with a restart before it is committed.
func download(files storage.Files, m *snapshot.Manifest, state []byte) error {
	running := func() error { return nil }
	p, _, err := snapshot.OpenPartial(files, m, running)
	if err != nil {
		return err
	}
	err = cmp.Or(p.Write(m.Chunks[0], state), p.Close())
	if err != nil {
		return err
	}
	p, _, err = snapshot.OpenPartial(files, m, running)
	if err != nil {
		return err
	}
	return p.Commit()
}

// readBothWays reads a snapshot as a chunk and as a stream.
func readBothWays(files storage.Files, seq message.Seq) error {
	s, err := snapshot.Open(files, seq)
	if err != nil {
		return err
	}
	_, chunkErr := s.Chunk(0)
	_, streamErr := io.ReadAll(s.Reader())
	return cmp.Or(chunkErr, streamErr, s.Close())
}

// Whichever call of the disk fails, the caller gets that error. It is neither lost nor reported as damage, for which the
// snapshot would be removed.
func TestEveryErrorOfTheDiskIsReturned(t *testing.T) {
	state := []byte("state")
	m := save(t, memory.New(), 7, state)
	for failing := 1; ; failing++ {
		disk := &flakyDisk{Files: memory.New(), failing: failing}
		require.NoError(t, snapshot.WriteFile(disk, "partial-snapshot", make([]byte, 1000)), "a longer download was begun")

		err := download(disk, m, state)
		if err == nil {
			err = readBothWays(disk, 7)
		}

		if disk.calls < failing {
			require.NoError(t, err)
			return
		}
		require.ErrorIs(t, err, errDisk, "call %d", failing)
		require.NotErrorIs(t, err, snapshot.ErrDamaged, "call %d", failing)
	}
}

// The trailer consists of the manifest's length and a magic number.
func TestEveryByteOfTheTrailerIsChecked(t *testing.T) {
	log := memory.New()
	save(t, log, 7, []byte("state"))
	whole := readFile(t, log)

	for i := len(whole) - 8; i < len(whole); i++ {
		bad := bytes.Clone(whole)
		bad[i] ^= 1
		writeFile(t, log, bad)

		_, err := snapshot.Open(log, 7)

		require.ErrorIs(t, err, snapshot.ErrDamaged, "byte %d", i)
	}
}

func TestOtherFilesAreNotListed(t *testing.T) {
	log := memory.New()
	for _, file := range []string{name, "snapshot-8", "snapshot-", "0000000000000009", name + "-copy"} {
		require.NoError(t, snapshot.WriteFile(log, file, nil))
	}

	found, err := snapshot.List(log)

	require.NoError(t, err)
	require.Equal(t, []message.Seq{7}, found)
}
