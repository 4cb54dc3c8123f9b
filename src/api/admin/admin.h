/* The handlers of the cluster operations under /shoal/v1. */
#ifndef SHOAL_API_ADMIN_ADMIN_H
#define SHOAL_API_ADMIN_ADMIN_H

#include "src/api/request/request.h"

/* ---- net_check.c */
void net_handle(struct api_request *request);

/* ---- leave.c */
void leave_check(struct api_request *request);
void leave_handle(struct api_request *request);

/* ---- images.c */
/* Returns the namespace in the path, or NULL for a route under /shoal/v1. */
const char *images_namespace(const struct api_request *request);
void images_list(struct api_request *request);
void images_list_namespace(struct api_request *request);
void images_load_begin(struct api_request *request);
void images_pull(struct api_request *request);
/* Remove the image named in the request, or all unused images. */
void images_remove(struct api_request *request);
void images_remove_unused(struct api_request *request);

/* ---- image_blobs.c */
void blobs_handle(struct api_request *request);

/* ---- gossip.c */
void gossip_handle(struct api_request *request);

/* ---- version_rollback_check.c */
void rollback_handle(struct api_request *request);

/* ---- trace.c */
void trace_handle(struct api_request *request);

/* ---- key_rotation.c */
void keys_list(struct api_request *request);
void keys_step(struct api_request *request);
void key_clients_list(struct api_request *request);
void key_clients_local(struct api_request *request);

/* ---- bans.c */
void bans_list(struct api_request *request);
void bans_put(struct api_request *request);
void bans_delete(struct api_request *request);

/* ---- state_backup.c */
void backup_handle(struct api_request *request);

/* ---- data_key_rotation.c */
/* The next step in rotating the data key. */
enum reseal_step {
    RESEAL_DONE,
    RESEAL_INSTALL, /* Install the new key `ret_key`. */
    RESEAL_WAIT,    /* Waiting for other nodes; call again. */
    RESEAL_WRITING, /* The request gets its response when some Secrets are on disk. */
    RESEAL_REMOVE,  /* Remove `ret_key`, which is no longer used. */
};
enum reseal_step reseal_next(struct api_request *request, struct wire_ring_key *ret_key);

/* ---- credentials.c */
/* Returns the latest expiration time of a stored credential's tokens. */
wall_ms_t credentials_expiry(const json_t *credential);
/* Returns true if the user may manage the credentials of this namespace ("" for the cluster). */
bool credentials_may_manage(const struct access_user *user, const char *namespace_name);
void credentials_list(struct api_request *request);
void credentials_create(struct api_request *request);
void credentials_add_token(struct api_request *request);
void credentials_dependents(struct api_request *request);
void credentials_delete(struct api_request *request);
void credentials_restore(struct api_request *request); /* See restore_entries.h. */
void servers_handle(struct api_request *request);

/* ---- revocation_confirmation.c */
void revocations_check(struct api_request *request);
void revocations_local(struct api_request *request);

/* ---- access_reviews.c */
void access_review_handle(struct api_request *request);
void subject_review_handle(struct api_request *request);
void rules_review_handle(struct api_request *request);
void self_review_handle(struct api_request *request);
void token_review_handle(struct api_request *request);

/* ---- trusted_users.c */
/* Returns a new array of the trusted namespaces and of all who can write in them. `credentials` are
 * as clients see them. */
json_t *trusted_list(struct api *api, const json_t *credentials);

#endif
