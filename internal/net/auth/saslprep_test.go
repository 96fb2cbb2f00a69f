package auth

import "testing"

// TestPasswordsAsInPostgres: these are the verifiers that PostgreSQL 15 stores for the passwords.
func TestPasswordsAsInPostgres(t *testing.T) {
	for password, stored := range map[string]string{
		"a\u200bb":           "bXxUJ2bQoK7nnq0O+PzrNw==$19v4hZd63A19htJVBv6D0mjV+sLSmYDgdETngP9Szm8=:6ZeQMpWOuuvxjAZtFwzOnSN23FRGciZnlibkmx97GvU=",
		"a\u1806b":           "MO4HE2fGjXzPVkCfR8SgMQ==$M2/9xOYZkwhEXqLp/LQhmdHuYYGdvstznsQPAs0fOFg=:Pn8ghZEBjkspl61eRLH2Z85EQA6B8JES8HZTKWyutt0=",
		"a\u2090":            "9XpTlsxCHD52Lhu/wGO4Uw==$BaEVNNClFwkTnz21OmdPq5ipdcLL+bgBho3p5lHXM3k=:5rkHfKO9GmtaL7op+qIPDFDZzNPe7vjlHyaPuepYmTY=",
		"\U0001f130x":        "K6FxzRJWQGbBrCIHWXFGCw==$kRlvmlDVix9juEt4zeQm7S/F0SuIPq7wTiliKDmS4Bo=:tdYEDpuyPtDStoloJ9c0XeRA5+PGCFCcidHcpm/wrJ8=",
		"\u00ad":             "Jb12TqfOUxdF9JJH2kko/g==$3B2heoxIWm25XyZCbq8dygvYAZcTGwBu6eHgt9MdWMM=:6LU+QbWa1D9ijoZxaiTnBJoXWkNGgl1GGdNJ688gsow=",
		"I\u00adX":           "nUq4uNEMWsqaCs86D/vOgQ==$C9SsTHqj+9Lynvamv//ckQ158ldRBHPLNF/yk0oHOXo=:AdOQN99zeFFZv0v92qKNj7xT7TRuyrcnsM68scTe994=",
		"\u2168":             "YIT/fCKWo70jkX4DGzryIQ==$zpWKsdBd7I/pPb/5WIobW/X1EcAKUoT5kuWJ7liZzgs=:z1AEF5ioVEKbJRPU/+uclo48W2O9UDIidKdT6dpTMn0=",
		"a\u00a0b":           "SprZv3LezALS1GVNCBa4Ew==$hA5DV9NeH7gMO0az5j+Mk6GHJIPZo7AtBQikQZB6Qrg=:UVmlOsxzdqXR31wQQ8TFo9pcxn64bVqLScaI1wLySjU=",
		"\u06271":            "L/fQAsGVls8EMTZ/X57kvA==$jjDhhaBpvn3ctA/MeU817pHEzjD+GG13Hn+Y6Mp0sg0=:xtZYHuYjMpdbsTIIlPBlf6JUSdhfR1k8Q8kDYzrLWI0=",
		"\u0627\u00a0\u0628": "0op74XCRsl8c/F2ap3KVvw==$tVW4cFx2CKks5z6YMnvrMxmvJBDIXQn3g6VNe3nPYvg=:lh64NQkgmn35+AcHSk3fuNOCSMky9jB/oCe49vaAfJg=",
		"e\u0301":            "dHoPXerP7I8+N24IXaoKEA==$urU1JnLW3Bsofw+sbwTXonmmEjF2wKFU63ru9uIhJzQ=:X1krlbwTSbddClOW521+GTCx6SMr2MCPT0CD1To/GbA=",
		"a\u0340":            "6/X8pHftqleTCfTIW9nCFQ==$vfUMJfsJNVMn6XfVfxXG+Zypr/8bZOOciWOvXds+Kcc=:tIxJ3T8Etg2vNiGrY6cI2Bv114fwwAmthkrNRsjEKIw=",
		"\u0627\u2122\u0628": "DgpHL1Ygz5xRbfHUnBHy3A==$suvwXB7zEz/ahoEqnqXBeiMBmyYobnCqqhZXLxED11g=:Eab2s7hz7UKyNvvLXmVhIe5pkFaFjCzCWrmDhshqBV0=",
		"\ufb1d\u00a0\u05d0": "Af5gtUwI28JnAhus3DfONg==$fRUkCbnt3O+1+26Q+anLEJw6CQldjd9eyNsRyVHk9ME=:zODxmjyyeoALynYOwWybERtplCrcGdGMEax7UGEVs8Y=",
	} {
		if v, err := ParseVerifier("SCRAM-SHA-256$4096:" + stored); err != nil || !v.Matches(password) {
			t.Errorf("%+q does not match PostgreSQL's verifier (%v)", password, err)
		}
	}
}
