package kube

import (
	"bytes"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
)

// EncryptionConfigsIn returns the valid encryption configurations among files, whatever their names are.
func EncryptionConfigsIn(files []bundle.File) (configs []*EncryptionConfig) {
	for _, f := range files {
		if !bytes.Contains(f.Content, []byte("EncryptionConfig")) {
			continue
		}
		if c, err := ParseEncryptionConfig(f.Content); err == nil {
			configs = append(configs, c)
		}
	}
	return configs
}
