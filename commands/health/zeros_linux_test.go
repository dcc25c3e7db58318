package health_test

import (
	"os"
	"path/filepath"
	"testing"
)

func TestZerosAreNotReadToTheirEnd(t *testing.T) {
	t.Parallel()
	wantOfLogs(t, 4, []string{"health", "--logs", "/dev/zero"}, "without the end of a line")
	wantOfLogs(t, 4, []string{"slowlog", "/dev/zero"}, "without the end of a line")

	rotated, err := os.Create(filepath.Join(t.TempDir(), "etcd.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer rotated.Close()
	if _, err := rotated.WriteAt([]byte(logged(1, "fatal", "failed to save", `,"error":"no space left on device"`)), 6<<30); err != nil {
		t.Fatal(err)
	}
	wantOfLogs(t, 3, []string{"health", "--logs", rotated.Name()}, "the disk is full")
}
