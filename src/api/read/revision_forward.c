/* The revision of a list or bookmark is a position in one node's change log. Only that node knows
 * what the client has seen, so the other nodes forward to it (docs/adr/0180). */
#include "src/api/changes/changes.h"
#include "src/api/read/read.h"
#include "src/api/watch/watches.h"

static void respond_unreachable(struct api_request *request)
{
    if (request_flag(request, "watch"))
        watch_respond_expired(request);
    else
        respond_failure(request, 410, "Expired", NULL,
                        "the node that began this list is not responding: list again");
}

bool forward_to_issuer(struct api_request *request)
{
    struct list_options options;
    if (!list_options_parse(request, &options))
        return true;
    const bool resumes =
        options.watch ? !options.initial_events : options.continues || options.exact;
    const uint64_t node = resumes ? revision_issuer(request->api, options.revision) : 0;
    return node != 0 && relay_while_live(request, node, respond_unreachable);
}
