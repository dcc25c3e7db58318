package sources

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// maxCredentialsFile bounds the files of the AWS tools, in bytes. One with a thousand profiles has about 200 KiB.
const maxCredentialsFile = 4 << 20

// checkCredentialFiles refuses files that the S3 library would read into memory without a limit.
func checkCredentialFiles(a *app.App, location string) error {
	if !strings.HasPrefix(location, "s3:") {
		return nil
	}
	null, _ := os.Stat(os.DevNull) // the usual way to turn a file off
	for _, path := range []string{
		cmp.Or(a.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(a.Getenv("HOME"), ".aws", "credentials")),
		cmp.Or(a.Getenv("AWS_CONFIG_FILE"), filepath.Join(a.Getenv("HOME"), ".aws", "config")),
		a.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), a.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
	} {
		info, err := os.Stat(path)
		if err != nil || os.SameFile(info, null) {
			continue
		}
		if info.Size() > maxCredentialsFile || info.Mode()&os.ModeDevice != 0 {
			return cli.Usage(hint.With(fmt.Errorf("read credentials: %s is larger than %d bytes", path, maxCredentialsFile), "check the file, and the AWS_*_FILE variables"))
		}
	}
	return nil
}
