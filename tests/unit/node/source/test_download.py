"""Downloads from tests/lib/source_server.py. The argument is the program built from tool.c."""

import base64
import contextlib
import hashlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "lib"))
import source_server  # noqa: E402

TOOL = sys.argv.pop(1)
FILES = {"config.json": b"{}", "empty": b"", "onnx/a b+ü&.bin": os.urandom(3000), "weights.bin": os.urandom(200000)}
WEIGHTS = {"weights.bin": FILES["weights.bin"]}
SHA256 = hashlib.sha256(FILES["weights.bin"]).hexdigest()


class Download(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for repository in ("org/model", "org/private", "datasets/org/data"):
            for name, data in FILES.items():
                (self.root / repository / name).parent.mkdir(parents=True, exist_ok=True)
                (self.root / repository / name).write_bytes(data)
        pair = [str(self.root / "tls.crt"), str(self.root / "tls.key")]
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-out", pair[0], "-keyout", pair[1], "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1"],
                       check=True, capture_output=True)
        self._log, self._servers = [], self.enterContext(contextlib.ExitStack())
        self.ports = self._servers.enter_context(source_server.serve(self.root, [0, 0], self._log.append, *pair, host="127.0.0.1"))
        self.server, self.other = (f"https://127.0.0.1:{port}" for port in self.ports)
        self.file = self.server + "/org/model/weights.bin"
        self.store = None  # Each download has an empty one, unless a test sets this.

    def final_log(self):
        """Stops the servers, because their log is complete only then."""
        self._servers.close()
        return self._log

    def set(self, name, text):
        (self.root / name).write_text(text)

    def run_tool(self, url, secret=None, scopes=1, **attributes):
        data = {"ca.crt": (self.root / "tls.crt").read_text(), **(secret or {})}
        data = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
        attributes = {"url": url, "endpoint": self.server, **attributes}
        environment = {key: value for key, value in os.environ.items() if not key.lower().endswith("_proxy")}
        name = f"sources.shoal.dev/shop.1.{attributes.get('version', 0)}:data"
        return subprocess.run([TOOL, json.dumps(attributes), json.dumps(data), str(scopes), self.store or self.new_store(), name],
                              capture_output=True, env=environment)

    def new_store(self):
        return self.enterContext(tempfile.TemporaryDirectory())

    def expect_files(self, files, url, **options):
        result = self.run_tool(url, **options)
        self.assertEqual((result.returncode, result.stderr.decode()), (0, ""))
        tree = pathlib.Path(result.stdout.decode())
        self.assertEqual({str(path.relative_to(tree)): path.read_bytes() for path in tree.rglob("*") if path.is_file()}, files)

    def make_repository(self, name, count):
        files = {f"part-{number}": os.urandom(2000) for number in range(count)}
        (self.root / "org" / name).mkdir()
        for path, data in files.items():
            (self.root / "org" / name / path).write_bytes(data)
        return files

    def expect_error(self, pattern, url, **options):
        result = self.run_tool(url, **options)
        self.assertEqual(result.returncode, 3, result.stderr)
        self.assertRegex(result.stderr.decode(), pattern)

    def credentials_by_port(self):
        return sorted((self.ports.index(int(line.split()[0])), line.split()[3]) for line in self.final_log())

    def test_a_file(self):
        self.expect_files(WEIGHTS, self.file + "?signature=a/b", sha256=SHA256)
        self.expect_error("SHA256 checksum is " + SHA256, self.file, sha256="0" * 64)
        self.expect_error("must end with the name of a file", self.server + "/org/")
        self.expect_error(r"status 404: No such \?\[2Jfile", self.file + "x")
        self.expect_error("certificate", self.file, secret={"ca.crt": ""})
        self.expect_error("loopback", self.file, scopes=0)

    def test_all_kinds_of_source_give_the_same_files(self):
        urls = ["hf://org/model", "hf://org/model@refs/pr/1", "hf://org/model@" + source_server.COMMIT,
                "hf://datasets/org/data", "s3://org/model/"]
        for url in urls:
            self.expect_files(FILES, url)
        self.expect_files({"empty": b""}, self.server + "/org/model/empty")
        self.expect_files(WEIGHTS, "s3://org/model/weights.bin", sha256=SHA256)
        self.expect_error("revision v2: .*404", "hf://org/model@v2")

    def test_include(self):
        self.expect_files({name: FILES[name] for name in ("config.json", "onnx/a b+ü&.bin")}, "hf://org/model", include="*.json, onnx/")
        self.expect_error("no file matches", "s3://org/model/", include="*.gguf")
        self.expect_error('no file matches "typo" in `include`', "hf://org/model", include="*.json,typo")

    def test_exclude(self):
        self.expect_files(WEIGHTS, "hf://org/model", include="*.bin", exclude="onnx/,*.json")
        self.expect_error('no file matches "typo" in `exclude`', "hf://org/model", exclude="typo")
        self.expect_error("no file matches the URL", "hf://org/model", exclude="*")

    def test_files_share_a_few_parallel_connections(self):
        self.set("rate", "20000")
        self.expect_files(self.make_repository("many", 40), "hf://org/many")
        self.assertIn(len({line.split()[-1] for line in self.final_log() if line.startswith(f"{self.ports[1]} /org/many")}), range(2, 9))

    def expect_rate_limit_obeyed(self, header):
        self.set("quota", f"2 2 {header}")
        self.expect_files(self.make_repository(header, 3), "hf://org/" + header)
        log = self.final_log()
        self.assertLessEqual(sum(line.split()[-2] == "429" for line in log), 1)
        self.assertLessEqual(sum(int(line.split()[2]) for line in log if header in line), 6000)

    def test_ratelimit_is_obeyed(self):
        self.expect_rate_limit_obeyed("RateLimit")

    def test_retry_after_is_obeyed(self):
        self.expect_rate_limit_obeyed("Retry-After")

    def test_a_revision_reads_only_its_changes(self):
        for name, url in (("hub", "hf://org/hub"), ("bucket", "s3://org/bucket/")):
            self.store, files = self.new_store(), self.make_repository(name, 2)
            self.expect_files(files, url)
            (self.root / "org" / name / "part-1").write_bytes(bytes(2000))
            self.expect_files({**files, "part-1": bytes(2000)}, url, version="2")
        for name in ("hub", "bucket"):
            self.assertEqual(sum(f" /org/{name}/part-0 " in line for line in self.final_log()), 1)

    def test_a_file_without_an_etag_is_not_reused(self):
        self.set("fault", "untagged")
        self.store = self.new_store()
        self.expect_files(self.make_repository("untagged", 1), "s3://org/untagged/")
        (self.root / "org/untagged/part-0").write_bytes(bytes(2000))
        self.expect_files({"part-0": bytes(2000)}, "s3://org/untagged/")

    def test_the_region_of_a_bucket_is_found(self):
        self.set("region", "eu-north-1")
        self.expect_files(FILES, "s3://org/model/", secret={"AWS_ACCESS_KEY_ID": "a"})
        self.expect_files(WEIGHTS, "s3://org/model/weights.bin", secret={"AWS_ACCESS_KEY_ID": "a"})
        self.expect_error("region eu-north-1: .*301", "s3://org/model/")

    def test_credentials_stay_with_their_server(self):
        self.expect_files(WEIGHTS, "hf://org/private", include="weights.bin", secret={"HF_TOKEN": "secret\n"})
        self.assertEqual(self.credentials_by_port(), [(0, "Bearer")] * 4 + [(1, "None")])

    def test_credentials_do_not_return_from_another_server(self):
        back = self.other + "/x?to=" + urllib.parse.quote(self.server + "/org/private/weights.bin")
        self.expect_error("401", self.file + "?to=" + urllib.parse.quote(back), secret={"AUTHORIZATION": "Bearer secret"})
        self.assertEqual(self.credentials_by_port(), [(0, "Bearer"), (0, "None"), (1, "None")])

    def test_bad_credentials(self):
        self.expect_error("401: Invalid username or password", "hf://org/private")
        self.expect_error("HF_TOKEN has an invalid character", "hf://org/private", secret={"HF_TOKEN": "secret\r\nHost: x"})
        self.expect_error("region is not valid", "s3://org/model/", region="a\r\nb")

    def test_common_mistakes_are_explained(self):
        self.expect_error("select files with `include`", "hf://org/model/weights.bin")
        self.set("fault", "gated")
        self.expect_error("gated: .*HF_TOKEN", "hf://org/model")

    def test_a_lie_is_detected(self):
        self.set("fault", "lie")
        self.expect_error("config.json: the SHA1 checksum", "hf://org/model", include="*.json")
        self.expect_error("weights.bin: the SHA256 checksum", "hf://org/model", include="weights.bin")
        self.expect_error("config.json: the MD5 checksum", "s3://org/model/", include="*.json")
        self.set("fault", "longer")
        self.expect_error("size is not the expected 2 bytes", "hf://org/model", include="*.json")

    def test_an_interrupted_download_resumes(self):
        for fault in ("cut", "rclone"):
            self.set("fault", fault)
            self.expect_files(WEIGHTS, self.file)
        self.set("fault", "change")
        self.expect_error("may have changed", self.file)
        self.set("fault", "die")
        self.store = self.new_store()
        self.expect_error("closed|TLS", self.file, sha256=SHA256)
        self.set("fault", "whole")
        self.expect_files(WEIGHTS, self.file, sha256=SHA256)

    def test_a_server_may_require_ranges_or_shorten_them(self):
        for fault in ("ranged", "short"):
            self.set("fault", fault)
            self.store = self.new_store()
            self.expect_files(WEIGHTS, self.file)

    def test_unusable_responses(self):
        self.set("fault", "unsized")
        self.expect_error("Content-Length", self.file)
        self.set("fault", "plain")
        self.expect_error("from HTTPS to HTTP", self.file)

    def test_hostile_names(self):
        for name in ("../x", "a/../../x", "/etc/passwd", "a//b", ".", "a/" * 300 + "a", "a\nb", "x" * 256, "a/" * 600 + "a"):
            self.set("names", json.dumps([name]))
            self.expect_error("unsafe or repeated", "hf://org/model")
        for names, pattern in ((["a", "b", "a"], "repeated"), (["a/b", "a"], "both a file and"), ([".."], "unsafe")):
            self.set("names", json.dumps(names))
            self.expect_error(pattern, "s3://org/model/")
        self.expect_error("unsafe", self.server + "/org/%2e%2e?to=" + self.file)


unittest.main()
