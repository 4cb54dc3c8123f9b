/* Sends HTTPS requests to an identity provider, for `shoal login`. */
#include "http/client.h"
#include "src/cmd/cmd_internal.h"

#define FETCH_BYTES_MAX     ((size_t)1 << 20)
#define FETCH_REDIRECTS_MAX 4

/* Sends the request for `url`, and replaces that with the target of each redirect. */
static int begin_fetch(const struct http_request *request, struct http_url *url,
                       struct http_exchange **ret_exchange, struct error *error)
{
    for (unsigned count = 0;; count++) {
        const struct http_url base = *url;
        struct http_exchange *exchange = NULL;
        if (!url->tls)
            return error_set(error, ERROR_INVALID, "the URL at %.200s does not use HTTPS",
                             url->host);
        if (http_begin(request, &exchange, error) < 0)
            return -1;
        const char *location = http_header(exchange, "location", 0);
        if (request->form != NULL || http_status(exchange) / 100 != 3 || location == NULL ||
            count == FETCH_REDIRECTS_MAX) {
            *ret_exchange = exchange;
            return 0;
        }
        const int result = http_url_resolve(&base, location, url, error);
        http_end(exchange);
        if (result < 0)
            return -1;
    }
}

int https_fetch(const struct cli_fetch *fetch, struct buf *body, struct error *error)
{
    const struct http_tls_options options = {.ca_pem =
                                                 fetch->ca_pem[0] != '\0' ? fetch->ca_pem : NULL};
    struct http_url url;
    struct http_tls *tls = NULL;
    struct http_exchange *exchange = NULL;
    if (http_url_parse(fetch->url, &url, error) < 0 || http_tls_new(&options, &tls, error) < 0)
        return -1;
    const struct http_request request = {.url = &url,
                                         .headers = "Accept: application/json\r\n",
                                         .form = fetch->form,
                                         .tls = tls,
                                         .scopes = ADDRESS_SCOPES_ALL};
    int result = begin_fetch(&request, &url, &exchange, error);
    if (result == 0)
        result = http_read_all(exchange, FETCH_BYTES_MAX, body, error);
    if (result == 0)
        result = http_status(exchange);
    http_end(exchange);
    http_tls_free(tls);
    return result;
}
