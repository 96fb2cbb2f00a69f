package exec

import (
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// userFold runs the support functions of a user's aggregate.
type userFold struct {
	*ir.UserAggregate
	step, final evaluator
}

// folded is the state of a user's aggregate over one group.
type folded struct {
	value types.Value
	begun bool // it has taken a row
}

func newUserFold(env *Env, u *ir.UserAggregate) (f *userFold, err error) {
	f = &userFold{UserAggregate: u}
	if f.step, err = env.compile(u.Step); err == nil && u.Final != nil {
		f.final, err = env.compile(u.Final)
	}
	return f, err
}

// add takes the arguments of one row.
func (f *userFold) add(env *Env, s *folded, args types.Row) (err error) {
	switch {
	case !f.Strict || !s.value.IsNull():
		s.value, err = f.step(env, append(types.Row{s.value}, args...))
	case !s.begun:
		s.value = args[0]
	}
	s.begun = true
	return err
}

func (f *userFold) result(env *Env, s *folded) (types.Value, error) {
	if f.final == nil {
		return s.value, nil
	}
	return f.final(env, types.Row{s.value})
}
