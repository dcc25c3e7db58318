// Package secrets is the secrets commands, which find objects that are stored without encryption.
package secrets
