#include "src/node/runtime/policy/probe_redirects.h"

#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/percent.h"
#include "base/text.h"

enum redirect_verdict redirect_advance(struct redirect_chain *chain, int status,
                                       const char *location)
{
    struct http_url next;
    buf_auto_t escaped = BUF_INIT;
    const bool redirects = (status >= 301 && status <= 303) || status == 307 || status == 308;
    if (!redirects || location == NULL || location[0] == '\0')
        return REDIRECT_FINAL;
    /* Servers send spaces and UTF-8 unescaped. */
    percent_escape_except(&escaped, bytes_of_string(location), "!#$%&'()*+,/:;=?@[]");
    if (http_url_resolve(&chain->url, buf_text(&escaped), &next, &ERROR_INIT) < 0 ||
        !string_equal(next.host, chain->url.host))
        return REDIRECT_FINAL;
    if (++chain->redirects_count == REDIRECT_CHAIN_MAX)
        return REDIRECT_TOO_MANY;
    chain->was_absolute |=
        strncasecmp(location, "http:", 5) == 0 || strncasecmp(location, "https:", 6) == 0;
    chain->url = next;
    return REDIRECT_FOLLOW;
}
