"""Runs Django OAuth Toolkit as an OpenID Connect provider at https://m1:9443/o: oidc_provider.py DIRECTORY

This file only configures it. DIRECTORY has tls.crt, tls.key and signing.key, and keeps the database. Each user's password is
the user's name. Port 5000 stands in for an application, and shows who the Ingress says is calling.
"""
import http.server
import pathlib
import ssl
import sys
import threading

import django
from django.conf import settings

DIRECTORY = pathlib.Path(sys.argv[1])
USERS = {"ann": ["developers", "system:masters"], "bob": ["operators"]}
CLIENTS = {
    "shoal": ("public", "http://localhost:8000 http://localhost:18000 https://m2:6443/dashboard/"),
    "oauth2-proxy": ("confidential", "https://mlflow.example.com/oauth2/callback"),
}
LOGIN_PAGE = '<form method="post">{% csrf_token %}{{ form }}<input type="hidden" name="next" value="{{ next }}"><button>Go</button></form>'

settings.configure(
    SECRET_KEY="test", ALLOWED_HOSTS=["m1"], ROOT_URLCONF=__name__, USE_TZ=True, DEFAULT_AUTO_FIELD="django.db.models.AutoField",
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": DIRECTORY / "provider.db"}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions", "oauth2_provider"],
    MIDDLEWARE=["corsheaders.middleware.CorsMiddleware", "django.contrib.sessions.middleware.SessionMiddleware",
                "django.middleware.common.CommonMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware"],
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates",
                "OPTIONS": {"loaders": [("django.template.loaders.locmem.Loader", {"registration/login.html": LOGIN_PAGE})]}}],
    LOGGING={"version": 1, "handlers": {"all": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["all"]}},
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"], CORS_ALLOWED_ORIGINS=["https://m2:6443"],
    OAUTH2_PROVIDER={"OIDC_ENABLED": True, "OIDC_ISS_ENDPOINT": "https://m1:9443/o", "PKCE_REQUIRED": True,
                     "OIDC_RSA_PRIVATE_KEY": (DIRECTORY / "signing.key").read_text(), "OAUTH2_VALIDATOR_CLASS": "__main__.Validator",
                     "OAUTH2_SERVER_CLASS": "__main__.Server", "SCOPES": dict.fromkeys(["openid", "email", "profile", "groups"], "")})
django.setup()

# These modules read the settings when they are imported.
from django.contrib.auth.models import User
from django.contrib.auth.views import LoginView
from django.core.management import call_command
from django.core.servers.basehttp import ThreadedWSGIServer, WSGIRequestHandler
from django.core.wsgi import get_wsgi_application
from django.urls import include, path
from oauth2_provider.models import Application
from oauth2_provider.oauth2_validators import OAuth2Validator
from oauthlib import openid
from oauthlib.openid.connect.core.grant_types.refresh_token import RefreshTokenGrant


class Validator(OAuth2Validator):
    def get_additional_claims(self, request):
        return {"email": request.user.email, "email_verified": True, "groups": USERS[request.user.username]}


class Server(openid.Server):
    """By default, this version of oauthlib returns no ID token for a refresh token."""

    def __init__(self, validator, **options):
        super().__init__(validator, **options)
        self.grant_types["refresh_token"] = RefreshTokenGrant(validator)


class Protected(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(f"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\n{self.path} for {self.headers.get_all('X-Auth-Request-Email')}".encode())


urlpatterns = [path("accounts/login/", LoginView.as_view()), path("o/", include("oauth2_provider.urls"))]

if not (DIRECTORY / "provider.db").exists():
    call_command("migrate", verbosity=0)
    for name in USERS:
        User.objects.create_user(name, f"{name}@example.com", name)
    for name, (kind, uris) in CLIENTS.items():
        Application.objects.create(client_id=name, client_secret="secret", client_type=kind, redirect_uris=uris, algorithm="RS256",
                                   authorization_grant_type="authorization-code", skip_authorization=True)
threading.Thread(target=http.server.ThreadingHTTPServer(("", 5000), Protected).serve_forever, daemon=True).start()
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(DIRECTORY / "tls.crt", DIRECTORY / "tls.key")
server = ThreadedWSGIServer(("", 9443), WSGIRequestHandler)
server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.base_environ["HTTPS"] = "on"
server.set_app(get_wsgi_application())
server.serve_forever()
