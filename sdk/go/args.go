package ww

import (
	"os"
	"strconv"
)

// A process started through `exec` has the arguments [pid, ppid, cid, args…], as guests of the Go middleware
// Wetware expect. These functions read them. A program that was spawned or run from a shell has POSIX-style
// arguments, starting with its name: see os.Args.

// Pid returns the process's pid, or 0 if it is unknown.
func Pid() uint32 { return number(0) }

// Ppid returns the parent's pid, or 0 if it is unknown.
func Ppid() uint32 { return number(1) }

// Cid returns the program's CID as text, or "" if it is unknown.
func Cid() string {
	if numbered() {
		return os.Args[2]
	}
	return ""
}

// Args returns the program's own arguments, however the process was started.
func Args() []string {
	switch {
	case numbered():
		return os.Args[3:]
	case len(os.Args) > 0:
		return os.Args[1:]
	}
	return nil
}

func numbered() bool {
	return len(os.Args) >= 3 && number(0) > 1 && number(1) > 0 && len(os.Args[2]) > 64 && os.Args[2][0] == 'z'
}

func number(index int) uint32 {
	if len(os.Args) < 3 {
		return 0
	}
	value, err := strconv.ParseUint(os.Args[index], 10, 32)
	if err != nil {
		return 0
	}
	return uint32(value)
}
