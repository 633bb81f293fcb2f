package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// isolate puts a command into its own process group, so that an interrupt at the terminal reaches only this program,
// which then cleans up in order. The kernel kills the command if this program dies.
func isolate(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// checkPowerFailures reports what this machine lacks for power failures.
func checkPowerFailures() error {
	if os.Geteuid() != 0 {
		return errors.New("power failures need root, to mount file systems")
	}
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("power failures need loop devices (run `modprobe loop`, or use a privileged container): %w", err)
	}
	defer control.Close()
	for _, name := range []string{"mkfs.ext4", "mount"} {
		if _, err := exec.LookPath(name); err != nil {
			return fmt.Errorf("power failures need %s: %w", name, err)
		}
	}
	return nil
}

const (
	diskBytes = 1 << 30 // The image is sparse.

	ioctlShutdown      = 0x8004587d // FS_IOC_SHUTDOWN
	shutdownNoLogFlush = 2          // FS_SHUTDOWN_FLAGS_NOLOGFLUSH: write neither data nor the journal
)

// disk is an ext4 file system in an image file, mounted through a loop device.
type disk struct {
	image, dir string
	// root is open while the file system is mounted. The shutdown goes through it, so it cannot reach the file system
	// that holds the mount point.
	root *os.File
}

// newDisk creates a file system in the file dir.img and mounts it at dir.
func newDisk(dir string) (*disk, error) {
	d := &disk{image: dir + ".img", dir: dir}
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(d.image, nil, 0o600), os.Truncate(d.image, diskBytes)); err != nil {
		return nil, err
	}
	if err := execute(exec.Command("mkfs.ext4", "-q", "-F", "-E", "lazy_journal_init=1", d.image)); err != nil {
		return nil, err
	}
	return d, d.mount()
}

// mount attaches a free loop device, which the kernel detaches when the file system is unmounted. The option
// noauto_da_alloc stops ext4 from making up for a missing sync before a rename.
func (d *disk) mount() (err error) {
	if err := execute(exec.Command("mount", "-t", "ext4", "-o", "loop,noauto_da_alloc,noinit_itable", d.image, d.dir)); err != nil {
		return fmt.Errorf("power failures need a free loop device and the right to mount it: %w", err)
	}
	if d.root, err = os.Open(d.dir); err != nil {
		return errors.Join(err, unix.Unmount(d.dir, 0))
	}
	return nil
}

func (d *disk) unmount() error {
	if d.root == nil {
		return nil
	}
	err := d.root.Close()
	d.root = nil
	// A child that is being started holds a copy of root until it calls exec, which keeps the file system busy briefly.
	for end := time.Now().Add(patience); err == nil; time.Sleep(pollEvery) {
		if err = unix.Unmount(d.dir, 0); err == nil {
			return nil
		}
		if errors.Is(err, unix.EBUSY) && time.Now().Before(end) {
			err = nil
		}
	}
	return fmt.Errorf("unmount %s: %w", d.dir, err)
}

// remount recovers the file system after cutPower.
func (d *disk) remount() error {
	if err := d.unmount(); err != nil {
		return err
	}
	return d.mount()
}

func (d *disk) sync() error { return unix.Syncfs(int(d.root.Fd())) }

// cutPower stops the file system at once. Data that the kernel has not written yet is lost.
func (d *disk) cutPower() error {
	if err := unix.IoctlSetPointerInt(int(d.root.Fd()), ioctlShutdown, shutdownNoLogFlush); err != nil {
		return fmt.Errorf("shut down the file system at %s: %w", d.dir, err)
	}
	return nil
}
