package backup

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/test/alone"
	"github.com/heliosdb/helios/internal/test/ports"
)

// startS3 runs versitygw on loopback with a bucket named "backups", and points the environment to it.
func startS3(w *world) (bucket string, stop func()) {
	build := exec.Command("go", "tool", "-n", "versitygw")
	build.Dir, build.Stderr = "../tools/s3", w.Output()
	binary, err := build.Output()
	w.must(err)
	address, root := ports.Free(w).String(), w.TempDir()
	bucket = filepath.Join(root, "backups")
	w.must(os.Mkdir(bucket, 0o700))
	server := exec.Command(strings.TrimSpace(string(binary)), "--quiet", "--port", address, "--access", "tester", "--secret", "tester-secret",
		"posix", "--sidecar", w.TempDir(), root)
	server.Env, server.Stderr = []string{}, w.Output()
	w.must(server.Start())
	stop = func() {
		server.Process.Kill() //nolint:errcheck // it may have ended
		server.Wait()         //nolint:errcheck // it was killed
	}
	w.Cleanup(stop)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": "http://" + address, "AWS_REGION": "us-east-1",
		"AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "tester-secret", "AWS_SESSION_TOKEN": "",
	} {
		w.Setenv(name, value)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			w.must(conn.Close())
			return bucket, stop
		}
		if time.Now().After(deadline) {
			w.Fatal(err)
		}
	}
}

func TestS3(t *testing.T) {
	url, stopHelios := alone.Start()
	defer stopHelios()
	w := &world{T: t, url: url, dir: "s3://backups/some/prefix/"}
	bucket, stopS3 := startS3(w)
	w.open(testKey)
	w.exec("heliosdb", smallTable)
	w.archive("DELETE FROM t WHERE id > 100")
	w.backup()
	w.archive("DELETE FROM t WHERE id > 50")
	if pruned, err := w.r.Prune(t.Context(), time.Now().Add(time.Minute)); err != nil || pruned.Snapshots != 1 || pruned.Deferred {
		t.Errorf("got %+v, %v; want one snapshot removed", pruned, err)
	}
	w.must(w.r.Verify(t.Context(), Reporter{}))
	w.must(w.restoreAs("copy", 0))
	w.want("copy", "SELECT count(*) FROM t", "50")
	if err := w.r.store.Create(t.Context(), configName, []byte("other")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("overwriting an object: got %v, want fs.ErrExist", err)
	}

	packs, _ := filepath.Glob(filepath.Join(bucket, "some/prefix/packs/*"))
	pack := packs[len(packs)-1]
	w.must(os.Truncate(pack, 10))
	w.fails(w.restoreAs("damaged", 0), filepath.Base(pack)+" is truncated")
	w.must(os.Remove(pack))
	w.fails(w.restoreAs("damaged", 0), filepath.Base(pack)+" is missing")

	open := func(location string) error {
		_, err := Open(t.Context(), location, Options{Create: true})
		return err
	}
	w.must(open("s3://backups"))
	w.fails(open("s3://absent/prefix"), "NoSuchBucket")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	w.fails(open(w.dir), "SignatureDoesNotMatch")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	w.fails(open(w.dir), "S3 needs credentials")
	stopS3()
	t.Setenv("AWS_SECRET_ACCESS_KEY", "tester-secret")
	w.fails(open(w.dir), "connection refused")
}
