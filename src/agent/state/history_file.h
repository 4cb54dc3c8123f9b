/* Keeps the API's history of usage and warnings (api/history.h) in DATA_DIR/history. */
#ifndef SHOAL_AGENT_STATE_HISTORY_FILE_H
#define SHOAL_AGENT_STATE_HISTORY_FILE_H

struct agent;

/* Loads the file into the API. A missing or damaged file does not keep the agent from starting. */
void history_file_open(struct agent *agent);
/* Starts to save the history on a thread, if that is due. Call it every few seconds. */
void history_file_update(struct agent *agent);
/* Saves the history, and blocks until that is done. The event loop must have ended. */
void history_file_free(struct agent *agent);

#endif
