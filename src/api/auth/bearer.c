/* Finds the token in a request. A browser cannot set headers on a WebSocket, so the token may also
 * be in a subprotocol. */
#include "src/api/auth/bearer.h"

#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "src/api/request/upgrade.h"

void access_read_token(const struct api_request *request, struct buf *token)
{
    static const char scheme[] = "Bearer ";
    const char *header = buf_text(&request->authorization);
    const char *offered = strstr(buf_text(&request->subprotocols), UPGRADE_TOKEN_PROTOCOL);
    if (strncasecmp(header, scheme, strlen(scheme)) == 0) {
        header += strlen(scheme);
        buf_append_text(token, header + strspn(header, " "));
    } else if (header[0] == '\0' && offered != NULL && request->websocket_key.size_bytes > 0) {
        offered += strlen(UPGRADE_TOKEN_PROTOCOL);
        (void)base64url_decode(offered, strcspn(offered, ", \t"), token);
    }
}
