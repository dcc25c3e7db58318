package freespace

import "golang.org/x/sys/windows"

// Of returns how many bytes this user can still write below dir.
func Of(dir string) (uint64, error) {
	path, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, err
	}
	var free uint64
	err = windows.GetDiskFreeSpaceEx(path, &free, nil, nil)
	return free, err
}

// LacksInodes returns false, because Windows has no such limit.
func LacksInodes(string, uint64) bool { return false }
