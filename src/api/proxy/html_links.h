/* Rewrites the URLs in a pod's response, so that a browser follows them through the proxy. */
#ifndef SHOAL_API_PROXY_HTML_LINKS_H
#define SHOAL_API_PROXY_HTML_LINKS_H

#include "base/buf.h"

#define LINKS_NAME_CHARS_MAX 12 /* Longer than every tag and attribute name of interest. */

/* Set the first three fields, which must outlive the struct, and zero the rest. */
struct links {
    const char *prefix;      /* "/api/v1/namespaces/default/pods/web/proxy" */
    const char *client_host; /* The request's Host header; may be "". */
    const char *pod_host;    /* "10.244.0.2:80" */

    uint8_t state;
    uint8_t quote;   /* The character that ends the attribute value, or 0 if it is unquoted. */
    uint8_t matched; /* How much of a comment's or raw text element's end has been seen. */
    bool is_url;     /* The attribute value is collected in `url`. */
    char tag[LINKS_NAME_CHARS_MAX + 1], attribute[LINKS_NAME_CHARS_MAX + 1];
    struct buf url;
};

/* Appends `url`, with the prefix inserted if it is an absolute path on the pod. */
void links_rewrite_url(const struct links *links, struct bytes url, struct buf *out);
/* Appends the next part of an HTML page. A page may be split anywhere. */
void links_rewrite_page(struct links *links, struct bytes part, struct buf *out);
/* Appends what was held back when the page ended. */
void links_end(struct links *links, struct buf *out);
void links_fini(struct links *links);

#endif
