package output

// Change says how a setting has changed. An empty value means that it is not set.
func Change(name, was, is string) string {
	switch {
	case is == "":
		return name + " is gone (was " + was + ")"
	case was == "":
		return name + " is now " + is
	}
	return name + " is now " + is + " (was " + was + ")"
}
