package rescue

import "context"

// Judgement says whether a data directory can be used as it is.
type Judgement struct {
	// Refutation is the evidence that its database and its WAL do not lead to a true state, or "".
	Refutation string
	// Unjudged is the reason why the judge could not run, or "". Such a directory is not refuted.
	Unjudged string
}

// Judge compares the database that a restore would use with the WAL of the same data directory.
func Judge(ctx context.Context, from Source) (Judgement, error) {
	r, err := Run(ctx, []Source{from}, Options{})
	if err != nil {
		return Judgement{Unjudged: err.Error()}, context.Cause(ctx)
	}
	var j Judgement
	if len(r.Damage) > 0 {
		j.Refutation = r.Damage[0].Path + ": " + r.Damage[0].What
	}
	return j, r.Close()
}
