package setup

import "github.com/twothirds-bft/twothirds/internal/server/statuspage"

// Report is the JSON object that a replica serves at /status.
type Report = statuspage.Report

// Room is the part of a Report about the disk.
type Room = statuspage.Room
