"""Downloads from tests/lib/source_server.py. The argument is the program built from tool.c."""

import base64
import hashlib
import io
import json
import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "lib"))
import source_server  # noqa: E402

TOOL = sys.argv.pop(1)
FILES = {"config.json": b"{}", "empty": b"", "onnx/a b+ü&.bin": os.urandom(3000), "weights.bin": os.urandom(200000)}
WEIGHTS = {"weights.bin": FILES["weights.bin"]}
SHA256 = hashlib.sha256(FILES["weights.bin"]).hexdigest()


class Download(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        for repository in ("org/model", "org/private", "datasets/org/data"):
            for name, data in FILES.items():
                (cls.root / repository / name).parent.mkdir(parents=True, exist_ok=True)
                (cls.root / repository / name).write_bytes(data)
        pair = [str(cls.root / "tls.crt"), str(cls.root / "tls.key")]
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-out", pair[0], "-keyout", pair[1], "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1"],
                       check=True, capture_output=True)
        cls.log = []
        cls.ports = source_server.start(cls.root, [0, 0], cls.log.append, *pair, host="127.0.0.1")
        cls.server, cls.other = (f"https://127.0.0.1:{port}" for port in cls.ports)
        cls.file = cls.server + "/org/model/weights.bin"

    def setUp(self):
        self.log.clear()
        self.set("fault", "")
        self.set("names", "")

    def set(self, name, text):
        (self.root / name).write_text(text)

    def run_tool(self, url, secret=None, scopes=1, **attributes):
        data = {"ca.crt": (self.root / "tls.crt").read_text(), **(secret or {})}
        data = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
        attributes = {"url": url, "endpoint": self.server, **attributes}
        environment = {key: value for key, value in os.environ.items() if not key.lower().endswith("_proxy")}
        return subprocess.run([TOOL, json.dumps(attributes), json.dumps(data), str(scopes)], capture_output=True, env=environment)

    def expect_files(self, files, url, **options):
        result = self.run_tool(url, **options)
        self.assertEqual((result.returncode, result.stderr.decode()), (0, f"size {sum(map(len, files.values()))}\n"))
        with tarfile.open(fileobj=io.BytesIO(result.stdout)) as archive:
            self.assertEqual(archive.next().name, "root")
            self.assertEqual({m.name[5:]: archive.extractfile(m).read() for m in archive if m.isfile()}, files)
        return result.stdout

    def expect_error(self, pattern, url, **options):
        result = self.run_tool(url, **options)
        self.assertEqual(result.returncode, 3, result.stderr)
        self.assertRegex(result.stderr.decode(), pattern)
        self.assertFalse(result.stdout.endswith(bytes(1024)))

    def credentials_by_port(self, requests_count):
        while len(self.log) < requests_count:  # The server logs a request after it has responded.
            time.sleep(0.01)
        return sorted((self.ports.index(int(line.split()[0])), line.split()[3]) for line in self.log)

    def test_a_file(self):
        self.expect_files(WEIGHTS, self.file + "?signature=a/b", sha256=SHA256)
        self.expect_error("SHA256 checksum is " + SHA256, self.file, sha256="0" * 64)
        self.expect_error("must end with the name of a file", self.server + "/org/")
        self.expect_error(r"status 404: No such \?\[2Jfile", self.file + "x")
        self.expect_error("certificate", self.file, secret={"ca.crt": ""})
        self.expect_error("loopback", self.file, scopes=0)

    def test_all_kinds_of_source_give_the_same_archive(self):
        urls = ["hf://org/model", "hf://org/model@refs/pr/1", "hf://org/model@" + source_server.COMMIT,
                "hf://datasets/org/data", "s3://org/model/"]
        self.assertEqual(len({self.expect_files(FILES, url) for url in urls}), 1)
        self.expect_files(WEIGHTS, "s3://org/model/weights.bin", sha256=SHA256)
        self.expect_error("revision v2: .*404", "hf://org/model@v2")

    def test_include(self):
        self.expect_files({name: FILES[name] for name in ("config.json", "onnx/a b+ü&.bin")}, "hf://org/model", include="*.json, onnx/")
        self.expect_error("no file matches", "s3://org/model/", include="*.gguf")

    def test_credentials_stay_with_their_server(self):
        self.expect_files(WEIGHTS, "hf://org/private", include="weights.bin", secret={"HF_TOKEN": "secret\n"})
        self.assertEqual(self.credentials_by_port(5), [(0, "Bearer")] * 4 + [(1, "None")])

    def test_credentials_do_not_return_from_another_server(self):
        back = self.other + "/x?to=" + urllib.parse.quote(self.server + "/org/private/weights.bin")
        self.expect_error("401", self.file + "?to=" + urllib.parse.quote(back), secret={"AUTHORIZATION": "Bearer secret"})
        self.assertEqual(self.credentials_by_port(3), [(0, "Bearer"), (0, "None"), (1, "None")])

    def test_bad_credentials(self):
        self.expect_error("401: Invalid username or password", "hf://org/private")
        self.expect_error("HF_TOKEN has an invalid character", "hf://org/private", secret={"HF_TOKEN": "secret\r\nHost: x"})
        self.expect_error("region is not valid", "s3://org/model/", region="a\r\nb")

    def test_a_lie_is_detected(self):
        self.set("fault", "lie")
        self.expect_error("config.json: the SHA1 checksum", "hf://org/model")
        self.expect_error("weights.bin: the SHA256 checksum", "hf://org/model", include="weights.bin")
        self.expect_error("config.json: the MD5 checksum", "s3://org/model/")
        self.set("fault", "longer")
        self.expect_error("size is not the expected 2 bytes", "hf://org/model")

    def test_an_interrupted_download_resumes(self):
        self.set("fault", "cut")
        self.expect_files(WEIGHTS, self.file)
        self.set("fault", "change")
        self.expect_error("may have changed", self.file)
        self.set("fault", "die")
        self.expect_error("cannot resume", self.file, sha256=SHA256)

    def test_unusable_responses(self):
        self.set("fault", "unsized")
        self.expect_error("Content-Length", self.file)
        self.set("fault", "plain")
        self.expect_error("from HTTPS to HTTP", self.file)

    def test_hostile_names(self):
        for name in ("../x", "a/../../x", "/etc/passwd", "a//b", ".", "a/.wh.b", "a\nb", "x" * 256, "a/" * 600 + "a"):
            self.set("names", json.dumps([name]))
            self.expect_error("unsafe or repeated", "hf://org/model")
        for names, pattern in ((["a", "b", "a"], "repeated"), (["a/b", "a"], "both a file and"), ([".."], "unsafe")):
            self.set("names", json.dumps(names))
            self.expect_error(pattern, "s3://org/model/")
        self.expect_error("unsafe", self.server + "/org/%2e%2e")


unittest.main()
