# The steps of tests/system/guests-test for two sides and a witness. Each leaves a healthy cluster.
# shellcheck shell=bash disable=SC2154

# gather_databases NUMBER: moves both to that guest. The move's requests do not count for the step.
gather_databases() {
  local shop other=server-$((3 - $1))
  echo moving > "$work/step"
  k cordon "$other" || return
  for shop in "${shops[@]}"; do
    [ "$(database_host "$shop")" = "$1" ] || k -n "$shop" delete pod db-0 --wait=false || return
  done
  for shop in "${shops[@]}"; do await outputs "$1" database_host "$shop"; done
  k uncordon "$other" && mark && await are_clients_served && await is_healthy
  echo "$step" > "$work/step"
}

# Isolated ports of a bridge reach all ports but each other.
set_split() { outside bridge link set dev tap1 isolated "$1" && outside bridge link set dev tap2 isolated "$1"; }

# is_all_on NUMBER: both databases, and the disks that are up.
is_all_on() {
  outputs "$1" database_host rbd && outputs "$1" database_host cephfs &&
    satisfies "[.disks[] | select(.up).node] == [\"server-$1\"]" storage_status
}

step_side_power_cut() {
  gather_databases "$victim" && cut_power "$victim" || return
  recovers "the clients are served without server-$victim"
  check_that "everything is on the other side" eventually is_all_on $((3 - victim))
  power_on "$victim" && settles 30
}

# Of two equal sides the first wins, so the databases start on the second.
step_side_link() {
  gather_databases 2 && set_split on || return
  check_that "everything is on the first side" eventually is_all_on 1
  recovers "the clients are served during the split"
  check_that "only that side has the virtual IP" outputs 1 virtual_ip_holders
  set_split off && settles 30
}
