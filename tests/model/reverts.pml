/* Three voters, one of whose disks goes back to a snapshot: libraft/core/reverts.cc and libraft/core/copied_log.cc.
 * A leads term 1. checks.py defines the bounds and the rules. */

#include "property.pml"

/* As in replacement.pml, the number of an entry gives its term and its place in the term, and a log is its last entry. */
#define first_of(t) ((t) == 1 -> 1 : (t) + 2)  /* term 1 has three entries, and the later ones have one */
#define term_of(e) ((e) <= 3 -> 1 : (e) - 2)
byte base[TERMS + 1];  /* the log with which the leader of a term was elected */
#define back_to(e, log) (term_of(log) > term_of(e) -> base[term_of(log)] : log)

typedef Disk { byte term, log, stored[3] /* StoredProgress::voters */; bool is_marked };
Disk disk[3];
byte snapshot_term, snapshot_log;  /* the snapshot is taken to know nothing of the others, which is the worst case */
typedef Memory { bool leads, campaigns; byte commit, match[3]; byte heard, newest, highest_term /* CopiedLog */ };
Memory memory[3];
bool was_reverted;

/* Only for the properties. */
byte committed;
hidden byte i, e;

#define last disk[me].log
#define is_deposed(m) (memory[m].leads && (disk[0].term > disk[m].term || disk[1].term > disk[m].term || disk[2].term > disk[m].term))
#define has_seen_more(m) (m == VICTIM || disk[m].stored[VICTIM] > snapshot_log)

inline require_in(tip, needed) {
  e = back_to(needed, tip);
  e = back_to(needed, e);
  require(no_loss, term_of(e) == term_of(needed) && e >= needed)
}

inline step_down(m) {
  memory[m].leads = false; memory[m].campaigns = false; memory[m].commit = 0;
  for (i : 0 .. 2) { memory[m].match[i] = 0 }
  skip
}

inline forget_requests(m) { memory[m].heard = 0; memory[m].newest = 0; memory[m].highest_term = 0 }

/* check_for_revert(). Only the victim's progress is passed on, because the others' has no effect. */
inline learn(to, from) {
  when(disk[from].stored[VICTIM] > disk[to].stored[VICTIM] && to != VICTIM, disk[to].stored[VICTIM] = disk[from].stored[VICTIM]);
  when(to == VICTIM && disk[from].stored[to] > disk[to].log && !disk[to].is_marked,
       printf("%c notices that it was reverted\n", 'A' + to); require(no_false_alarm, was_reverted); disk[to].is_marked = true)
}

/* CopiedLog::may_elect() */
#define may_elect(m, t, tip) (!disk[m].is_marked || (memory[m].heard | 1 << m) == 7 && t >= memory[m].highest_term && tip >= memory[m].newest)

inline hear_request(m, asked) {
  when(REQUEST_HAS_PROGRESS, learn(m, me));
  when(disk[m].is_marked,
       memory[m].heard = memory[m].heard | 1 << me;
       when(last > memory[m].newest, memory[m].newest = last);
       when(asked > memory[m].highest_term, memory[m].highest_term = asked))
}

inline ask_for_vote(m) {
  hear_request(m, disk[me].term);
  when(REPLY_HAS_PROGRESS, learn(me, m));
  if
  :: disk[m].log <= last && may_elect(m, disk[me].term, last) ->
     printf("%c votes for %c in term %d\n", 'A' + m, 'A' + me, disk[me].term);
     step_down(m);
     disk[m].term = disk[me].term;
     when(may_elect(me, disk[me].term, last),
          printf("%c is elected, with the log up to entry %d\n", 'A' + me, last);
          require(one_leader, !base[disk[me].term]);
          when(term_of(committed) < disk[me].term, require_in(last, committed));
          base[disk[me].term] = last;
          last = first_of(disk[me].term);
          memory[me].campaigns = false; memory[me].leads = true;
          disk[me].is_marked = false; forget_requests(me))
  :: else
  fi
}

#define follows(m) (memory[me].leads && disk[m].term <= disk[me].term)
inline replicate(m) {
  when(ENTRIES_HAVE_PROGRESS && m == VICTIM, learn(m, me));
  step_down(m);
  disk[m].term = disk[me].term;
  disk[m].log = (term_of(disk[m].log) == disk[me].term -> disk[m].log + 1 : first_of(disk[me].term));
  printf("%c stores the log of %c up to entry %d\n", 'A' + m, 'A' + me, disk[m].log);
  when(disk[m].log > memory[me].match[m], memory[me].match[m] = disk[m].log)
}

inline commit_with(m) {
  memory[me].commit = memory[me].match[m];
  printf("%c commits entry %d\n", 'A' + me, memory[me].commit);
  when(memory[me].commit > committed, committed = memory[me].commit);
  for (i : disk[me].term + 1 .. TERMS) { when(base[i], require_in(base[i], memory[me].commit)) }
  skip
}

/* record_stored_entries() */
#define acknowledged (me == VICTIM || !ONLY_ACKNOWLEDGED -> last : memory[me].match[VICTIM])
#define progress (acknowledged < memory[me].commit -> acknowledged : memory[me].commit)

proctype link(byte me, other) {
end:
  do
  :: d_step { !memory[me].leads -> hear_request(other, disk[me].term + 1) }  /* a pre-vote */
  :: d_step { memory[me].campaigns && disk[other].term < disk[me].term -> ask_for_vote(other) }
  :: d_step { follows(other) && disk[other].log < last -> replicate(other) }
  :: d_step { memory[me].leads && memory[me].match[other] > memory[me].commit -> commit_with(other) }
  :: d_step { follows(other) && disk[other].term == disk[me].term -> learn(other, me) }  /* a heartbeat */
  /* CopiedLog::has_caught_up() */
  :: d_step { follows(other) && disk[other].is_marked && memory[me].commit && disk[other].log == last ->
       printf("%c has caught up\n", 'A' + other);
       disk[other].is_marked = false; forget_requests(other) }
  od
}

proctype machine(byte me) {
end:
  do
  :: d_step { memory[me].leads && last < 3 -> last++; printf("%c appends entry %d\n", 'A' + me, last) }
  :: d_step { memory[me].leads && progress > disk[me].stored[VICTIM] -> disk[me].stored[VICTIM] = progress }
  :: d_step { disk[me].term < TERMS -> step_down(me); disk[me].term++; memory[me].campaigns = true }
  :: d_step { me == VICTIM && !snapshot_log -> snapshot_term = disk[me].term; snapshot_log = last;
       printf("%c is saved in a snapshot\n", 'A' + me) }
  :: d_step { me == VICTIM && snapshot_log && !was_reverted &&
              (UNSEEN || has_seen_more(0) && has_seen_more(1) && has_seen_more(2)) &&
              (DEPOSED || !is_deposed(0) && !is_deposed(1) && !is_deposed(2)) ->
       printf("%c is reverted\n", 'A' + me);
       was_reverted = true;
       step_down(me);
       disk[me].term = snapshot_term; last = snapshot_log; disk[me].stored[me] = 0 }
  :: d_step { disk[me].is_marked -> printf("%c restarts\n", 'A' + me);
       step_down(me); forget_requests(me); disk[me].is_marked = MARK_IS_DURABLE }
  od
}

init {
  byte me, other;
  atomic {
    memory[0].leads = true; memory[0].commit = 1; committed = 1;
    for (me : 0 .. 2) {
      disk[me].term = 1; last = 1;
      run machine(me);
      for (other : 0 .. 2) { when(other != me, run link(me, other)) }
    }
  }
}
