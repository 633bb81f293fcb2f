// Package snapshot defines the file format of snapshots, which are stored next to a replica's log and split into chunks
// that can be verified individually.
//
// A snapshot consists of a stream of bytes and a [Manifest]. The manifest names the last block that the snapshot
// includes and holds the digest of each chunk. The digest of the manifest is the snapshot's root. A replica that trusts
// a root can therefore download the chunks from any peer, in any order.
//
// A file holds the chunks in order, followed by the manifest, the manifest's length and a magic number. A committed
// file is complete. Later corruption is detected when the affected chunk or the manifest is read.
package snapshot
