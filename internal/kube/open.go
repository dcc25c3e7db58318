package kube

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/crypto/nacl/secretbox"
)

var (
	// errNoKey means that the configuration has no key for a stored value.
	errNoKey = errors.New("the key is not in the configuration")
	// ErrPlugin means that the KMS plugin did not respond or has refused, so it is unknown
	// whether the value can be decrypted.
	ErrPlugin = errors.New("the KMS plugin did not return the key")
	// errOpen means that the key does not decrypt the value.
	errOpen = errors.New("the key does not decrypt the value")

	errEnvelope = errors.New("not a KMS v2 envelope")
)

const (
	gcmNonce    = 12
	hkdfInfo    = 32 // bytes before the data, if its key is derived from a seed
	derivedSize = 32
)

// Opener decrypts stored values with the keys of an EncryptionConfiguration.
type Opener struct {
	config  *EncryptionConfig
	plugins map[string]*Plugin // by provider name
}

// NewOpener returns an Opener. plugins are the connected KMS plugins by provider
// name. Values of other plugins return [ErrPlugin].
func NewOpener(config *EncryptionConfig, plugins map[string]*Plugin) *Opener {
	return &Opener{config: config, plugins: plugins}
}

// Open returns the decrypted value. It needs the value's etcd key, because some
// ciphers authenticate it. Errors never contain content.
func (o *Opener) Open(ctx context.Context, key Key, etcdKey, value []byte) ([]byte, error) {
	plain, _, err := o.open(ctx, key, etcdKey, value)
	return plain, err
}

// Test decrypts an encrypted value, and discards the result. needsLaterKey means that the first key with its name does not decrypt it,
// but a later one does.
func (o *Opener) Test(ctx context.Context, key Key, etcdKey, value []byte) (needsLaterKey bool, err error) {
	plain, failures, err := o.open(ctx, key, etcdKey, value)
	if bytes.HasPrefix(value, []byte(encryptedMagic)) { // otherwise plain is the value itself
		clear(plain)
	}
	return err == nil && failures > 0, err
}

// open tries each key whose name begins the value, like prefixTransformers in k8s.io/apiserver. It counts those that fail.
func (o *Opener) open(ctx context.Context, key Key, etcdKey, value []byte) (plain []byte, failures int, err error) {
	s := o.config.Classify(value, true)
	if s.Format.Plain() {
		return value, 0, nil
	}
	if s.Format != Encrypted {
		return nil, 0, fmt.Errorf("decrypt value: unknown format: %w", errOpen)
	}
	providers, _ := o.config.Providers(GroupResource{Group: key.Group, Resource: key.Resource})
	hasProvider := false
	for _, p := range providers {
		if p.Name() != s.Provider {
			continue
		}
		if p.KMS != nil {
			plain, err = o.openWithPlugin(ctx, s.Provider, etcdKey, value)
			return plain, 0, err
		}
		hasProvider = true
		for _, k := range p.Keys {
			sealed, isNamed := bytes.CutPrefix(value[len(encryptedMagic):], []byte(p.Kind+":v1:"+k.Name+":"))
			if !isNamed {
				continue
			}
			plain, err = openWithKey(p.Kind, k.secret(), etcdKey, sealed)
			if err == nil {
				return plain, failures, nil
			}
			failures++
		}
	}
	switch {
	case failures > 0:
		return nil, failures, err
	case hasProvider:
		return nil, 0, fmt.Errorf("decrypt value with %s key %s: %w", s.Provider, shownKeyName(s.Key), errNoKey)
	}
	return nil, 0, fmt.Errorf("decrypt value with %s: %w", s.Provider, errNoKey)
}

func (o *Opener) openWithPlugin(ctx context.Context, provider string, etcdKey, value []byte) ([]byte, error) {
	plugin := o.plugins[provider]
	if plugin == nil {
		return nil, fmt.Errorf("decrypt value with %s: %w", provider, ErrPlugin)
	}
	_, sealed := o.config.split(value, true)
	return plugin.decryptValue(ctx, etcdKey, sealed)
}

func openWithKey(kind string, key, etcdKey, sealed []byte) ([]byte, error) {
	switch kind {
	case AESCBC:
		return openCBC(key, sealed)
	case AESGCM:
		return openGCM(key, etcdKey, sealed)
	}
	return openSecretbox(key, sealed)
}

// openCBC decrypts AES-CBC with PKCS #7 padding. The first block is the
// initialization vector. This format has no authentication, so the result counts
// as decrypted only if it looks like an object.
func openCBC(key, sealed []byte) ([]byte, error) {
	block, err := aes.NewCipher(key)
	if err != nil || len(sealed) < 2*aes.BlockSize || len(sealed)%aes.BlockSize != 0 {
		return nil, errOpen
	}
	plain := make([]byte, len(sealed)-aes.BlockSize)
	cipher.NewCBCDecrypter(block, sealed[:aes.BlockSize]).CryptBlocks(plain, sealed[aes.BlockSize:])
	pad := int(plain[len(plain)-1])
	if pad == 0 || pad > aes.BlockSize {
		return nil, errOpen
	}
	for _, b := range plain[len(plain)-pad:] {
		if int(b) != pad {
			return nil, errOpen
		}
	}
	plain = plain[:len(plain)-pad]
	if !Classify(plain).Format.Plain() {
		return nil, errOpen
	}
	return plain, nil
}

func openGCM(key, etcdKey, sealed []byte) ([]byte, error) {
	block, err := aes.NewCipher(key)
	if err != nil || len(sealed) < gcmNonce {
		return nil, errOpen
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, errOpen
	}
	plain, err := aead.Open(nil, sealed[:gcmNonce], sealed[gcmNonce:], etcdKey)
	if err != nil {
		return nil, errOpen
	}
	return plain, nil
}

func openSecretbox(key, sealed []byte) ([]byte, error) {
	const nonceSize = 24
	if len(key) != 32 || len(sealed) < nonceSize {
		return nil, errOpen
	}
	plain, ok := secretbox.Open(nil, sealed[nonceSize:], (*[nonceSize]byte)(sealed), (*[32]byte)(key))
	if !ok {
		return nil, errOpen
	}
	return plain, nil
}

// openSeeded decrypts data of KMS v2 whose key is derived from seed and the first
// bytes of the data.
func openSeeded(seed, etcdKey, data []byte) ([]byte, error) {
	if len(data) < hkdfInfo {
		return nil, errOpen
	}
	key, err := hkdf.Expand(sha256.New, seed, string(data[:hkdfInfo]), derivedSize)
	if err != nil {
		return nil, errOpen
	}
	return openGCM(key, etcdKey, data[hkdfInfo:])
}

// splitV1 splits a value of KMS v1 into the encrypted key and the data.
func splitV1(sealed []byte) (dek, data []byte, ok bool) {
	if len(sealed) < 2 {
		return nil, nil, false
	}
	n := int(binary.BigEndian.Uint16(sealed))
	if n == 0 || len(sealed) < 2+n {
		return nil, nil, false
	}
	return sealed[2 : 2+n], sealed[2+n:], true
}
