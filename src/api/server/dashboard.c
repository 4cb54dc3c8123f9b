#include "src/api/server/dashboard.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "dashboard/files.h"
#include "src/api/auth/oidc.h"
#include "src/api/read/read.h"

/* The page runs only its own scripts, cannot turn a string into markup, and cannot be framed. It
 * connects only to this origin and the identity provider. The terminal needs inline styles. */
#define DASHBOARD_POLICY                                                                           \
    "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src data:; "     \
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "                                \
    "require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self' "

static const struct {
    const char *name, *value;
} headers[] = {
    {"Cross-Origin-Opener-Policy", "same-origin"},
    {"Referrer-Policy", "no-referrer"},
    {"X-Content-Type-Options", "nosniff"},
    {"Cache-Control", "no-store"}, /* The files change with an upgrade. */
    {"Content-Encoding", "gzip"},  /* Every browser accepts it. */
};

void dashboard_handle(struct api_request *request)
{
    const char *name = request->name != NULL ? request->name : "index.html";
    const struct dashboard_file *file = dashboard_files;
    while (file->name != NULL && !string_equal(file->name, name))
        file++;
    if (file->name == NULL) {
        respond_unserved(request);
        return;
    }
    buf_auto_t policy = BUF_INIT;
    buf_append_text(&policy, DASHBOARD_POLICY);
    oidc_token_origin(request->api, &policy);
    respond_header(request, "Content-Security-Policy", buf_text(&policy));
    for (size_t i = 0; i < ARRAY_LENGTH(headers); i++)
        respond_header(request, headers[i].name, headers[i].value);
    respond(request, 200, file->type, (struct bytes){file->data, file->size_bytes});
}
