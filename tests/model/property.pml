/* What the models share. */

#define when(condition, action) if :: (condition) -> action :: else fi

/* README.md explains the properties. A check that expects a counterexample sets ONLY to the one that must fail. */
mtype = { every, one_cluster, one_history, one_directory, one_vote, one_leader, no_loss, keeps_files, recovers, fresh_reads, no_false_alarm };

#define require(property, condition) \
  when((ONLY == every || ONLY == property) && !(condition), printf("violated: "); printf(#property); printf("\n"); assert(false))
