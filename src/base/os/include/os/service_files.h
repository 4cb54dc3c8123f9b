/* The record of the paths at which a service has had a file of its own, in a volume that gets the
 * files of a project (docs/adr/0092). A copy of such a file may be on any workstation. Without the
 * record, it would pass for a new file of the project once the service has deleted the original.
 *
 * Each path has an empty file, named by its hash, so that writers need no lock. The record is in
 * the volume, where containers can change it. No function follows a link. */
#ifndef SHOAL_OS_SERVICE_FILES_H
#define SHOAL_OS_SERVICE_FILES_H

#include <sys/types.h>

/* The node's own directory in the volume's root. */
#define SERVICE_FILES_STATE ".shoal-files"

/* Opens the record's directory. Returns -1 and sets errno if the volume has none. */
int service_files_open(int volume_fd);
/* Does the same, but creates it for that owner if necessary. */
int service_files_create(int volume_fd, uid_t uid, gid_t gid);

/* `path` is relative to the volume. A negative `record_fd` is an empty record that takes nothing.
 */
void service_files_add(int record_fd, const char *path);
void service_files_remove(int record_fd, const char *path);
bool service_files_has(int record_fd, const char *path);

/* What SQLite and DuckDB append to the name of a database for its journal. Ends with NULL. */
extern const char *const service_files_journal_suffixes[];
/* Returns true if `path`, which need not exist, has its journal or its database beside it. They are
 * valid only together, and a database stays unchanged while its journal takes the writes. Links
 * above the last component of `path` are followed. */
bool service_files_is_journaled(int directory_fd, const char *path);
/* Returns true for the data directory of PostgreSQL, MySQL, MongoDB, LevelDB or RocksDB. */
bool service_files_is_database(int directory_fd);

/* Returns true for a path such as "data/.gitkeep", which only keeps its directory in Git. */
bool service_files_is_placeholder(const char *path);

#endif
