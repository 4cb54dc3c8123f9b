/* The handlers of the subresources that write. */
#ifndef SHOAL_API_SUBRESOURCES_SUBRESOURCES_H
#define SHOAL_API_SUBRESOURCES_SUBRESOURCES_H

#include "src/api/write/stages.h"

/* ---- evict.c */
void evict_handle(struct api_request *request, const struct resource_path *path);

/* ---- namespace_finalize.c */
/* Serves PUT .../finalize, the only way to change spec.finalizers. */
void namespace_finalize_handle(struct api_request *request, const struct resource_path *path);

/* ---- apply_preview.c */
void plan_handle(struct api_request *request, const struct resource_path *path);

/* ---- resize.c */
void resize_handle(struct api_request *request, const struct resource_path *path);

/* ---- scale.c */
void scale_handle(struct api_request *request, const struct resource_path *path);

/* ---- status.c */
/* Serves GET, PUT and PATCH. */
void status_handle(struct api_request *request, const struct resource_path *path);

/* ---- service_account_token.c */
void serviceaccounts_token_handle(struct api_request *request, const struct resource_path *path);

#endif
