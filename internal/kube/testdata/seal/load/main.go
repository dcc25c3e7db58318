// Load passes encryption configurations to the loader of Kubernetes' API server. It reads a
// JSON object with their texts by name, and prints one with the errors of those that are
// refused. Its argument is a folder for temporary files.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"k8s.io/apiserver/pkg/server/options/encryptionconfig"
	"k8s.io/apiserver/pkg/util/feature"
)

func main() {
	if err := run(filepath.Join(os.Args[1], "config")); err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		os.Exit(1)
	}
}

func run(path string) error {
	if err := feature.DefaultMutableFeatureGate.Set("KMSv1=true"); err != nil {
		return err
	}
	var texts map[string]string
	if err := json.NewDecoder(os.Stdin).Decode(&texts); err != nil {
		return err
	}
	refusals := map[string]string{}
	for name, text := range texts {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return err
		}
		if _, err := encryptionconfig.LoadEncryptionConfig(context.Background(), path, false, "test"); err != nil {
			refusals[name] = err.Error()
		}
	}
	return json.NewEncoder(os.Stdout).Encode(refusals)
}
