/* Writes the files of one configMap, secret, downwardAPI or projected volume. */
#ifndef SHOAL_AGENT_PODSPEC_CONFIG_FILES_H
#define SHOAL_AGENT_PODSPEC_CONFIG_FILES_H

#include "model/pod/config_refs.h"

/* In a volume's directory, the link to the directory with its current files. */
#define CONFIG_FILES_DATA_LINK "..data"

/* Limits for all of a pod's config volumes together. A small ConfigMap that is mounted many times
 * could otherwise become millions of files. */
#define CONFIG_FILES_ENTRIES_MAX 4096
#define CONFIG_FILES_BYTES_MAX   ((size_t)16 << 20)

/* Checks the files of all of the pod's volumes before any is written. Fails with ERROR_LIMIT, or
 * ERROR_INVALID for a path with "..". Each path component counts as an entry. Sets `ret_is_large`
 * if writing would block the event loop for too long. */
int config_files_check(const struct model_pod *pod, const struct model_pod_facts *facts,
                       bool *ret_is_large, struct error *error);
/* Opens a directory in `dir_fd`, creating it if needed. Returns -1 on error. */
int config_files_open_directory(int dir_fd, const char *name, struct error *error);
int config_files_write(int dir_fd, const char *name, uint32_t mode, struct bytes data,
                       struct error *error);
/* Updates the directory atomically: readers see either all old files or all new ones. `users_base`
 * is added to the files' UID and GID. */
int config_files_update(int volume_fd, const struct model_volume *volume,
                        const struct model_pod *pod, const struct model_pod_facts *facts,
                        uint32_t users_base, struct error *error);

#endif
