package sources

import (
	"os"
	"testing"
)

func TestAFolderOfBackupsIsToldFromADataDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if isRepositoryDir(dir) {
		t.Error("an empty folder was taken for a repository")
	}
	if err := os.WriteFile(dir+"/x.json", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if !isRepositoryDir(dir) {
		t.Error("a folder with a manifest was not taken for a repository")
	}
	if err := os.Mkdir(dir+"/member", 0o700); err != nil {
		t.Fatal(err)
	}
	if isRepositoryDir(dir) {
		t.Error("a data directory was taken for a repository")
	}
}
