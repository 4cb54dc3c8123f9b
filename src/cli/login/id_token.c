#include "src/cli/login/id_token.h"

#include <errno.h>
#include <sodium.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/percent.h"
#include "base/text.h"
#include "jwt/jwt.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "os/file.h"
#include "src/cli/login/callback.h"
#include "src/cli/output/output.h"

#define TOKEN_CACHE_BYTES_MAX ((size_t)1 << 20)

/* ---- The provider */

struct token_client {
    struct cli *cli;
    const struct login_provider *provider;
    json_t *metadata;
};

/* Returns a new reference to the response's JSON object, or NULL. */
static json_t *provider_call(const struct token_client *client, const char *url, const char *form,
                             struct error *error)
{
    buf_auto_t ca_pem = BUF_INIT, body = BUF_INIT;
    base64_decode(client->provider->ca_data, &ca_pem);
    const int status = client->cli->program->fetch(
        &(struct cli_fetch){url, buf_text(&ca_pem), form}, &body, error);
    json_auto_t *json = json_loads(buf_text(&body), 0, NULL);
    if (status == 200 && json_is_object(json))
        return json_incref(json);
    if (status < 0)
        error_prefix(error, "cannot reach the identity provider");
    else
        error_set(error, status < 500 ? ERROR_DENIED : ERROR_UNAVAILABLE,
                  "%.150s has responded with status %d: %.50s %.200s", url, status,
                  field_text(json, "error"), field_text(json, "error_description"));
    return NULL;
}

static json_t *provider_metadata(const struct token_client *client, struct error *error)
{
    const char *issuer = client->provider->issuer_url;
    buf_auto_t url = BUF_INIT;
    buf_printf(&url, "%s%s.well-known/openid-configuration", issuer,
               issuer[strlen(issuer) - 1] == '/' ? "" : "/");
    json_auto_t *metadata = provider_call(client, buf_text(&url), NULL, error);
    if (string_equal(field_text(metadata, "issuer"), issuer) &&
        string_has_prefix(field_text(metadata, "authorization_endpoint"), "https://"))
        return json_incref(metadata);
    if (metadata != NULL)
        error_set(error, ERROR_INVALID, "%.200s names another issuer, or no HTTPS login page",
                  buf_text(&url));
    return NULL;
}

/* Completes and sends the form, and puts the new tokens into `cache`. `nonce` may be NULL. */
static int redeem_grant(const struct token_client *client, struct buf *form, const char *nonce,
                        json_t *cache, struct error *error)
{
    percent_append(form, "&client_id=", client->provider->client_id);
    json_auto_t *tokens = provider_call(client, field_text(client->metadata, "token_endpoint"),
                                        buf_text(form), error);
    if (tokens == NULL)
        return -1;
    json_auto_t *claims = jwt_peek(field_text(tokens, "id_token"));
    if (claims == NULL || (nonce != NULL && !string_equal(field_text(claims, "nonce"), nonce)))
        return error_set(error, ERROR_DENIED,
                         "the identity provider has returned no ID token for this login");
    json_object_set(cache, "id_token", json_object_get(tokens, "id_token"));
    if (field_text(tokens, "refresh_token")[0] != '\0')
        json_object_set(cache, "refresh_token", json_object_get(tokens, "refresh_token"));
    return 0;
}

static const char *random_word(struct buf *word)
{
    uint8_t random[32];
    randombytes_buf(random, sizeof(random));
    base64url_encode((struct bytes){random, sizeof(random)}, word);
    return buf_text(word);
}

static void append_sha256(const struct buf *data, struct buf *text)
{
    uint8_t digest[crypto_hash_sha256_BYTES];
    crypto_hash_sha256(digest, data->data, data->size_bytes);
    base64url_encode((struct bytes){digest, sizeof(digest)}, text);
}

/* The URL is only printed, because other users could read the arguments of a browser. */
static int log_in_with_browser(const struct token_client *client, json_t *cache,
                               struct error *error)
{
    const char *endpoint = field_text(client->metadata, "authorization_endpoint");
    buf_auto_t redirect = BUF_INIT, state = BUF_INIT, nonce = BUF_INIT, verifier = BUF_INIT;
    buf_auto_t url = BUF_INIT, code = BUF_INIT, form = BUF_INIT;
    fd_auto_t listener_fd = callback_listen(&redirect, error);
    if (listener_fd < 0)
        return -1;
    output_plain(&url, endpoint);
    buf_printf(&url, "%cresponse_type=code&scope=openid",
               strchr(endpoint, '?') != NULL ? '&' : '?');
    if (client->provider->scopes[0] != '\0')
        percent_append(&url, "%20", client->provider->scopes);
    percent_append(&url, "&client_id=", client->provider->client_id);
    percent_append(&url, "&redirect_uri=", buf_text(&redirect));
    buf_printf(&url,
               "&state=%s&nonce=%s&code_challenge_method=S256&code_challenge=", random_word(&state),
               random_word(&nonce));
    (void)random_word(&verifier);
    append_sha256(&verifier, &url);
    fprintf(client->cli->io.err, "To log in, open this URL in a browser:\n\n  %s\n\n",
            buf_text(&url));
    (void)fflush(client->cli->io.err);
    if (callback_await(listener_fd, buf_text(&state), &code, error) < 0)
        return -1;
    percent_append(&form, "grant_type=authorization_code&code=", buf_text(&code));
    percent_append(&form, "&redirect_uri=", buf_text(&redirect));
    percent_append(&form, "&code_verifier=", buf_text(&verifier));
    json_object_clear(cache); /* The cached refresh token may be another user's. */
    return redeem_grant(client, &form, buf_text(&nonce), cache, error);
}

static int renew_tokens(struct token_client *client, bool starts_over, json_t *cache,
                        struct error *error)
{
    json_auto_t *metadata = provider_metadata(client, error);
    buf_auto_t form = BUF_INIT;
    client->metadata = metadata;
    if (metadata == NULL)
        return -1;
    if (!starts_over && field_text(cache, "refresh_token")[0] != '\0') {
        percent_append(
            &form, "grant_type=refresh_token&refresh_token=", field_text(cache, "refresh_token"));
        const int result = redeem_grant(client, &form, NULL, cache, error);
        if (result == 0 || error->code != ERROR_DENIED)
            return result;
        *error = ERROR_INIT;
    }
    const bool is_valid =
        client->cli->io.now_wall_ms() < id_token_end(field_text(cache, "id_token"));
    if (!starts_over && (is_valid || !client->cli->io.err_terminal))
        return error_set(error, ERROR_DENIED, "you are not logged in; run `shoal login`");
    return log_in_with_browser(client, cache, error);
}

/* ---- The cache */

/* Opens and locks the file. A refresh token may be valid only once, so processes must take turns.
 */
static int open_token_cache(const struct token_client *client, struct buf *path,
                            struct error *error)
{
    static const char *const directories[] = {"/.kube", "/cache", "/shoal"};
    const struct login_provider *provider = client->provider;
    const char *home = client->cli->io.environment("HOME");
    buf_auto_t name = BUF_INIT;
    if (home == NULL || home[0] == '\0')
        return error_set(error, ERROR_INVALID, "$HOME is not set, so a login cannot be saved");
    buf_append_text(path, home);
    for (size_t i = 0; i < ARRAY_LENGTH(directories); i++) {
        buf_append_text(path, directories[i]);
        (void)mkdir(buf_text(path), 0700);
    }
    buf_printf(&name, "%s\n%s\n%s\n%s", provider->issuer_url, provider->client_id, provider->scopes,
               provider->ca_data);
    buf_append_text(path, "/login-");
    append_sha256(&name, path);
    int fd = open(buf_text(path), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0 && flock(fd, LOCK_EX) == 0)
        return fd;
    fd_close(fd);
    return error_set_errno(error, errno, "cannot open %s", buf_text(path));
}

wall_ms_t id_token_end(const char *token)
{
    json_auto_t *claims = jwt_peek(token);
    const double end_wall_s = json_number_value(json_object_get(claims, "exp"));
    return end_wall_s > 0 && end_wall_s < 1e11 ? (wall_ms_t)end_wall_s * 1000 : 0;
}

/* An agent closes a request when its token expires. A token that can be refreshed is therefore used
 * only for the first half of its remaining time. */
static wall_ms_t renewal_time(const json_t *cache, wall_ms_t now_wall_ms)
{
    const wall_ms_t end_wall_ms = id_token_end(field_text(cache, "id_token"));
    const bool can_refresh = field_text(cache, "refresh_token")[0] != '\0';
    return can_refresh ? now_wall_ms / 2 + end_wall_ms / 2 : end_wall_ms;
}

int id_token_get(struct cli *cli, const struct login_provider *provider, bool starts_over,
                 struct buf *token, struct error *error)
{
    struct token_client client = {.cli = cli, .provider = provider};
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    fd_auto_t fd = open_token_cache(&client, &path, error);
    if (fd < 0 || file_read_optional(buf_text(&path), TOKEN_CACHE_BYTES_MAX, &text, error) < 0)
        return -1;
    json_auto_t *stored = json_loads(buf_text(&text), 0, NULL);
    json_auto_t *cache = json_is_object(stored) ? json_incref(stored) : json_object();
    const bool is_due = cli->io.now_wall_ms() >= (wall_ms_t)field_number(cache, "renew", 0);
    if ((starts_over || is_due) && renew_tokens(&client, starts_over, cache, error) == 0) {
        json_object_set_new(cache, "renew",
                            json_integer((json_int_t)renewal_time(cache, cli->io.now_wall_ms())));
        buf_clear(&text);
        model_json_write(cache, &text);
        if (ftruncate(fd, 0) < 0 || fd_write_all_at(fd, text.data, text.size_bytes, 0) < 0)
            return error_set_errno(error, errno, "cannot write %s", buf_text(&path));
    } else if (starts_over ||
               cli->io.now_wall_ms() >= id_token_end(field_text(cache, "id_token"))) {
        return error->code != ERROR_NONE
                   ? -1
                   : error_set(error, ERROR_CORRUPT,
                               "the saved login is damaged; run `shoal login`");
    }
    *error = ERROR_INIT; /* After a failed renewal, the old token serves until it expires. */
    buf_append_text(token, field_text(cache, "id_token"));
    return 0;
}
