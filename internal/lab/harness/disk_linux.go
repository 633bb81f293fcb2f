package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// A disk is an ext4 file system in the file DIR.img, which is mounted at DIR through a loop device.
const (
	diskBytes = 4 << 30 // The image is sparse.

	ioctlShutdown      = 0x8004587d // FS_IOC_SHUTDOWN
	shutdownNoLogFlush = 2          // FS_SHUTDOWN_FLAGS_NOLOGFLUSH: write neither data nor the journal
)

// checkDisks reports what this machine lacks for disks.
func checkDisks() error {
	if os.Geteuid() != 0 {
		return errors.New("only root can mount file systems")
	}
	var held [2]unix.CapUserData
	if unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &held[0]) == nil && held[0].Effective&(1<<unix.CAP_SYS_ADMIN) == 0 {
		return errors.New("mounting file systems needs CAP_SYS_ADMIN; use a privileged container")
	}
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("no loop devices (run 'modprobe loop', or use a privileged container): %w", err)
	}
	defer control.Close()
	_, err = exec.LookPath("mkfs.ext4")
	return err
}

func createDisk(dir string) error {
	if err := errors.Join(os.WriteFile(dir+".img", nil, 0o600), os.Truncate(dir+".img", diskBytes)); err != nil {
		return err
	}
	if _, err := Execute(exec.Command("mkfs.ext4", "-q", "-F", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1", dir+".img")); err != nil {
		return err
	}
	return mount(dir)
}

// mount attaches a free loop device, which the kernel detaches when the file system is unmounted. The option
// noauto_da_alloc stops ext4 from making up for a missing sync before a rename.
func mount(dir string) error {
	_, err := Execute(exec.Command("mount", "-t", "ext4", "-o", "loop,noauto_da_alloc,noinit_itable", dir+".img", dir))
	return err
}

var errNoDisk = errors.New("not a file system that the harness created")

// onDisk calls f with a descriptor of dir, but only if that is on the loop device of dir's image. Every disk fault goes
// through this descriptor, so none can reach another file system.
func onDisk(dir string, f func(root int) error) error {
	root, err := unix.Open(dir, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", dir, err)
	}
	defer unix.Close(root)
	var s unix.Stat_t
	if err := unix.Fstat(root, &s); err != nil {
		return err
	}
	device := uint64(s.Dev) //nolint:unconvert // it has 32 bits on MIPS
	image, _ := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/loop/backing_file", unix.Major(device), unix.Minor(device)))
	if strings.TrimSuffix(string(image), "\n") != dir+".img" {
		return fmt.Errorf("%s: %w", dir, errNoDisk)
	}
	return f(root)
}

func syncDisk(dir string) error { return onDisk(dir, unix.Syncfs) }

// unmount retries, because a child that is being started holds copies of this process's descriptors briefly.
func unmount(dir string) error {
	return await(context.Background(), func() (bool, error) {
		err := unix.Unmount(dir, unix.UMOUNT_NOFOLLOW)
		return !errors.Is(err, unix.EBUSY), os.NewSyscallError("unmount "+dir, err)
	})
}

// cutPower stops a disk at once, so that it loses what the kernel has not written yet. It then calls wait, and recovers
// the file system.
func cutPower(dir string, wait func() error) error {
	err := onDisk(dir, func(root int) error {
		if err := unix.IoctlSetPointerInt(root, ioctlShutdown, shutdownNoLogFlush); err != nil {
			return fmt.Errorf("shut down the file system at %s: %w", dir, err)
		}
		if unix.Mkdirat(root, "probe", 0o700) == nil {
			return fmt.Errorf("the file system at %s accepts writes after its shutdown", dir)
		}
		return nil
	})
	if err = errors.Join(err, wait()); err == nil {
		err = unmount(dir)
	}
	if err != nil {
		return err
	}
	return mount(dir)
}

// fillDisk allocates blocks until not one is left. They take no space in the image.
func fillDisk(dir string) error {
	return onDisk(dir, func(root int) error {
		fd, err := unix.Openat(root, ballastName, unix.O_CREAT|unix.O_WRONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
		if err != nil {
			return fmt.Errorf("fill %s: %w", dir, err)
		}
		defer unix.Close(fd)
		for size, step := int64(0), int64(diskBytes); step >= 1<<10; {
			switch err := unix.Fallocate(fd, 0, size, step); {
			case err == nil:
				size += step
			case errors.Is(err, unix.ENOSPC):
				step /= 16
			case !errors.Is(err, unix.EINTR):
				return fmt.Errorf("fill %s: %w", dir, err)
			}
		}
		return nil
	})
}

// removeDisk does nothing unless dir is a disk. With keep, dir becomes an ordinary directory with the same files.
func removeDisk(dir string, keep bool) error {
	err := onDisk(dir, func(int) error { return nil })
	if errors.Is(err, errNoDisk) {
		return nil
	} else if err != nil {
		return err
	}
	if keep {
		_ = os.Remove(filepath.Join(dir, ballastName))
		_, err = Execute(exec.Command("cp", "-ax", dir, dir+".kept"))
	}
	if err := errors.Join(err, unmount(dir)); err != nil || !keep {
		return err
	}
	return errors.Join(unix.Rename(dir+".kept", dir), os.Remove(dir+".img"))
}
