package simtest

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/xdg-go/scram"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/net/auth"
)

// childSeed is the environment variable that tells a child process its seed.
const childSeed = "HELIOS_SIMULATE"

// chosenSeeds returns the range that HELIOS_SEED and HELIOS_SEEDS select, and false if neither is set.
func chosenSeeds(t *testing.T) (first, count uint64, ok bool) {
	number := func(name string) (uint64, bool) {
		text := strings.TrimSpace(os.Getenv(name))
		if text == "" {
			return 0, false
		}
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return n, true
	}
	first, chosen := number("HELIOS_SEED")
	count, counted := number("HELIOS_SEEDS")
	return max(first, 1), max(count, 1), chosen || counted
}

// runSeed plays a seed in a process of its own, because a process draws its thresholds once and a
// panic ends it. It returns what the process printed, and an error if the run failed.
func runSeed(t *testing.T, seed uint64) (output string, err error) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestChild$")
	if deadline, ok := t.Deadline(); ok { // a child that hangs prints its goroutines in time
		cmd.Args = append(cmd.Args, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	if dir := flag.Lookup("test.gocoverdir").Value.String(); dir != "" {
		cmd.Args = append(cmd.Args, "-test.gocoverdir="+dir)
	}
	thresholds := fmt.Sprint(seed)
	if stream(seed, 6).IntN(8) == 0 {
		thresholds = "release"
	}
	cmd.Env = append(os.Environ(), "GOGC=400", fmt.Sprint(childSeed, "=", seed),
		threshold.Variable+"="+cmp.Or(os.Getenv(threshold.Variable), thresholds))
	if stream(seed, 7).IntN(4) > 0 { // one thread costs a quarter less, and several race more
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// TestChild is the process that runSeed starts. It prints its thresholds first and its log as it
// goes, so that a panic loses neither.
func TestChild(t *testing.T) {
	seed, err := strconv.ParseUint(os.Getenv(childSeed), 10, 64)
	if err != nil {
		t.Skip("only for the processes that other tests start")
	}
	fmt.Print(threshold.Describe())
	verifier := cheapVerifier(t)
	synctest.Test(t, func(t *testing.T) { newSim(t, seed, verifier).run() })
}

// cheapVerifier returns a verifier of password with one iteration, for logins that cost nothing.
func cheapVerifier(t *testing.T) string {
	client, err := scram.SHA256.NewClient("", password, "")
	if err != nil {
		t.Fatal(err)
	}
	const salt = "a simulated salt"
	keys, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: salt, Iters: 1})
	if err != nil {
		t.Fatal(err)
	}
	return auth.Verifier{Iterations: 1, Salt: []byte(salt), StoredKey: keys.StoredKey, ServerKey: keys.ServerKey}.String()
}
