// Package config is the config commands, which show and edit the configuration file.
package config
