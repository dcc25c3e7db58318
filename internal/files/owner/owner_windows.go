package owner

// Of returns the owner of a file, nil if that cannot be found out.
func Of(string) *IDs { return nil }
