/* A follower that is a quorum with its leader commits and reads without waiting for the leader to count:
 * libraft/core/leader_pairs.cc and commit_announced() in libraft/core/follower.cc. checks.py defines the bounds and the rules.
 * What a leader has sent can arrive at any later time, so it is kept for each term. */

#include "property.pml"

#define LENGTH 2
typedef Log { byte length; byte term[LENGTH] };

Log log[3], sent[TERMS + 1], committed;
byte term[3], durable[3], durable_max[3], commit[3];
bool leads[3];
byte leader[TERMS + 1], announced[TERMS + 1], acknowledged[TERMS + 1];
byte newest_term, faults;
hidden byte i, chosen;

/* The one read. The leader keeps its commit index and its announced one from the arrival of the request. */
mtype = { unbegun, asked, arrived, answered };
mtype read = unbegun;
byte reader, needed, question_term, answerer, read_index, read_announced, bound[3];
bool confirmed;

#define me _pid
#define left ((me + 1) % 3)
#define right ((me + 2) % 3)
#define min(a, b) ((a) < (b) -> (a) : (b))
#define max(a, b) ((a) > (b) -> (a) : (b))
#define term_at(m, index) ((index) == 0 -> 0 : log[m].term[((index) + LENGTH - 1) % LENGTH])
#define last_term(m) term_at(m, log[m].length)
#define votes_for(m, voter) (last_term(m) > last_term(voter) || (last_term(m) == last_term(voter) && log[m].length >= log[voter].length))
#define follows (term[me] > 0 && leader[term[me]] != me)
#define may_read (leads[me] && term_at(me, commit[me]) == term[me])
#define highest_announced (READS_COVER_ANNOUNCED -> max(commit[me], announced[term[me]]) : commit[me])
#define next_differs(m, t, index) (log[m].length < (index) || log[m].term[(index) - 1] != sent[t].term[(index) - 1])

inline sync(m) { durable[m] = log[m].length; durable_max[m] = max(durable_max[m], durable[m]) }

inline truncate(m, kept) {
  for (i : kept .. LENGTH - 1) { log[m].term[i] = 0 }
  log[m].length = kept;
  durable[m] = min(durable[m], kept)
}

inline step_down(m) { leads[m] = false; when(read == arrived && answerer == m, read = answered) }

inline commit_to(index) {
  printf("%c commits entry %d\n", 'A' + me, index);
  commit[me] = index;
  for (i : 0 .. index - 1) {
    require(no_loss, i >= committed.length || committed.term[i] == log[me].term[i]);
    committed.term[i] = log[me].term[i]
  }
  committed.length = max(committed.length, index)
}

inline answer(index) {
  printf("%c answers the read with index %d\n", 'A' + me, index);
  require(fresh_reads, index >= needed)
}

inline elect(voter) {
  d_step { newest_term < TERMS && votes_for(me, voter) && (newest_term > 0 || (me == 0 && voter == 1)) ->
    newest_term++;
    printf("%c is elected by %c in term %d\n", 'A' + me, 'A' + voter, newest_term);
    sync(me); sync(voter); step_down(me); step_down(voter);
    term[me] = newest_term; term[voter] = newest_term; leads[me] = true; leader[newest_term] = me;
    for (i : 0 .. LENGTH - 1) {
      require(no_loss, i >= committed.length || committed.term[i] == log[me].term[i]);
      sent[newest_term].term[i] = log[me].term[i]
    }
    sent[newest_term].length = log[me].length }
}

inline receive(index) {
  d_step { follows && index <= sent[term[me]].length && next_differs(me, term[me], index) &&
           (index == 1 || !next_differs(me, term[me], 1)) ->
    printf("%c receives entry %d\n", 'A' + me, index);
    chosen = index - 1; truncate(me, chosen);
    log[me].term[index - 1] = sent[term[me]].term[index - 1];
    log[me].length = index }
}

#define on_both_disks(index) (index <= announced[term[me]] && index <= (FOLLOWER_SYNCS -> durable[me] : log[me].length))
inline commit_announced(index) {
  d_step { follows && index > commit[me] && on_both_disks(index) && (term_at(me, index) == term[me] || !ENTRY_OF_TERM) ->
    commit_to(index) }
}

active [3] proctype member() {
end:
  do
  :: elect(left)
  :: elect(right)
  :: d_step { term[me] < newest_term -> printf("%c hears of term %d\n", 'A' + me, term[me] + 1); term[me]++; step_down(me) }
  :: d_step { leads[me] && log[me].length < LENGTH ->
       printf("%c appends an entry\n", 'A' + me);
       log[me].term[log[me].length] = term[me];
       sent[term[me]].term[log[me].length] = term[me];
       log[me].length++;
       sent[term[me]].length = log[me].length }
  :: receive(1)
  :: receive(2)
  :: d_step { durable[me] < log[me].length -> printf("%c syncs\n", 'A' + me); sync(me) }
  :: d_step { faults < FAULTS ->
       printf("%c crashes\n", 'A' + me);
       faults++; chosen = durable[me]; truncate(me, chosen); durable_max[me] = durable[me]; commit[me] = 0; step_down(me);
       when(read != unbegun && reader == me, read = answered) }

  /* The leader counts, as in the paper. */
  :: d_step { follows && term_at(me, durable[me]) == term[me] && durable[me] > acknowledged[term[me]] ->
       acknowledged[term[me]] = durable[me] }
  :: d_step { leads[me] && commit[me] < min(durable[me], acknowledged[term[me]]) &&
              term_at(me, min(durable[me], acknowledged[term[me]])) == term[me] ->
       chosen = min(durable[me], acknowledged[term[me]]); commit_to(chosen) }

  /* The follower counts. */
  :: d_step { leads[me] && announced[term[me]] < (LEADER_SYNCS -> durable[me] : log[me].length) ->
       announced[term[me]] = (LEADER_SYNCS -> durable[me] : log[me].length);
       printf("%c announces entry %d\n", 'A' + me, announced[term[me]]) }
  :: commit_announced(1)
  :: commit_announced(2)

  /* A request reaches any member that takes itself for the leader. */
  :: d_step { READS && read == unbegun && committed.length > 0 ->
       printf("%c begins a read\n", 'A' + me); read = asked; reader = me; needed = committed.length; question_term = term[me] }
  :: d_step { read == asked && may_read ->
       when(reader != me && (question_term == term[me] || !QUESTION_OF_TERM), chosen = highest_announced; answer(chosen));
       read = arrived; answerer = me; read_index = commit[me]; read_announced = highest_announced;
       bound[left] = read_announced; bound[right] = read_announced }
  :: d_step { read == arrived && answerer != me && term[me] == term[answerer] ->
       printf("%c responds to the read round\n", 'A' + me);
       confirmed = true;
       bound[me] = min(read_announced, (REPORT_IS_DURABLE -> durable_max[me] : commit[me])) }
  :: d_step { read == arrived && answerer == me && confirmed ->
       chosen = max(read_index, max(bound[left], bound[right])); answer(chosen); read = answered }
  od
}
