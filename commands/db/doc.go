// Package db is the db commands, which look inside databases.
package db
