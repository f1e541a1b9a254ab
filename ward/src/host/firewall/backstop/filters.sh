# shellcheck shell=sh disable=SC2086
# Each function takes `dev INTERFACE`, `egress` or `ingress`, a pattern for priorities, and the
# filters as lines of `PRIORITY HANDLE CODE`.

list_filters() {
    tc filter show $1 $2 2> /dev/null |
        sed -n "s/^filter .*pref \($3\) bpf .*handle \(0x57[0-9a-f]\{6\}\) .*/\1 \2/p" | sort -r
}

has_filters() {
    [ "$(list_filters "$@")" = "$(printf %s "$4" | cut -d ' ' -f 1,2 | sort -r)" ]
}

# The last filter first: it drops what the others do not pass.
remove_other_filters() {
    list_filters "$@" | while read -r priority handle; do
        case $4 in
        *"$priority $handle "*) ;;
        *) tc filter delete $1 $2 pref $priority handle $handle bpf || exit ;;
        esac
    done
}

load_filters() {
    tc qdisc show $1 | grep -q '^qdisc clsact ' || tc qdisc add $1 clsact || return
    printf %s "$4" |
        sed "s/^\(.\) \([^ ]*\) \(.*\)/filter replace $1 $2 pref \1 handle \2 bpf da bytecode '\3'/" |
        tc -batch - && remove_other_filters "$@"
}
