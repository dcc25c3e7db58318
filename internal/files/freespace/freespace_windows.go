package freespace

import "golang.org/x/sys/windows"

func stat(dir string) (Space, error) {
	path, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return Space{}, err
	}
	var free, total uint64
	err = windows.GetDiskFreeSpaceEx(path, &free, &total, nil)
	return Space{Total: int64(total), Free: int64(free)}, err
}

// LacksInodes returns false, because Windows has no such limit.
func LacksInodes(string, uint64) bool { return false }
