package filestore

import (
	"os"
	"strings"
	"sync"
)

// remoteFileSystems names the file systems that other kernels can write to, by the magic number
// that statfs reports. FUSE is among them because statfs cannot distinguish a local FUSE file system
// from sshfs, s3fs, GlusterFS or virtiofs.
var remoteFileSystems = map[uint32]string{
	0x00006969: "NFS", 0x0000517b: "SMB", 0xff534d42: "SMB", 0xfe534d42: "SMB", 0x00c36400: "Ceph", 0x01021997: "9p",
	0x5346414f: "AFS", 0x6b414653: "AFS", 0x73757245: "Coda", 0x0bd00bd0: "Lustre", 0x01161970: "GFS2", 0x7461636f: "OCFS2",
	0x47504653: "GPFS", 0x19830326: "BeeGFS", 0x20030528: "OrangeFS", 0x786f4256: "vboxsf", 0x65735546: "FUSE",
	0xaad7aaea: "PanFS", 0x61636673: "ACFS", 0xbeefdead: "StorNext",
	0x6a656a63: "a Docker Desktop share", 0x7c7c6673: "a Parallels share", 0xbacbacbc: "a VMware share",
}

// remoteFileSystem returns the name of the path's file system, or "" if it is local.
func remoteFileSystem(path string) (string, error) {
	stat, err := statfs(path)
	return remoteFileSystems[uint32(stat.Type)], err
}

// bootID is empty if /proc is missing, or is restricted as by systemd's ProcSubset=pid.
var bootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
})

// clockID identifies this process's CLOCK_MONOTONIC, which restarts with each boot and has an offset
// in a time namespace.
var clockID = sync.OnceValue(func() string {
	offsets, _ := os.ReadFile("/proc/self/timens_offsets")
	if fields := strings.Fields(string(offsets)); len(fields) >= 3 && (fields[1] != "0" || fields[2] != "0") {
		return bootID() + "+" + fields[1] + "s" + fields[2]
	}
	return bootID()
})
