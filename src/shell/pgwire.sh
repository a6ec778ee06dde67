# pgwire_login HOST PORT USER DATABASE [QUERY SECONDS] : logs in to a server over the PostgreSQL protocol with the password from the
# first line of standard input, and runs `select 1`. Exits with 0 if a row comes back; otherwise the last line says what went wrong.
# With a QUERY, it runs that one in place of `select 1`, waits SECONDS for it, and prints the first column of each row.
# It uses bash and /dev/tcp, so a host needs neither psql nor Python. The password is never in an argument or in the environment.
# The only supported login method is the one of QuestDB: the password in clear text.
pgwire_login() {
    # shellcheck disable=SC2016  # a program for bash
    timeout -k 1 "${6:-3}" bash -c '
        set -u
        export LC_ALL=C
        host=$1 port=$2 user=$3 database=$4 query=${5:-}
        say() { printf "%s\n" "$*" >&2; exit 1; }
        IFS= read -r password || [ -n "$password" ] || say "no password on standard input"
        { exec 3<>"/dev/tcp/$host/$port"; } 2>/dev/null || say "nothing accepts connections on $host:$port"

        # A number as four bytes, big-endian, as escapes for printf %b.
        int32() {
            printf -v out "\\\\x%02x\\\\x%02x\\\\x%02x\\\\x%02x" \
                $(($1 >> 24 & 255)) $(($1 >> 16 & 255)) $(($1 >> 8 & 255)) $(($1 & 255))
        }
        # Reads one byte into $byte, as a number. A NUL is read as the empty string.
        byte() {
            local c
            IFS= read -r -d "" -n 1 -u 3 c || return 1
            printf -v byte %d "'\''$c"
            byte=$((byte & 255))
        }
        number() {
            local i
            value=0
            for i in 1 2 3 4; do byte || return 1; value=$((value << 8 | byte)); done
        }
        # Reads one message: its type into $type, the first number of an R into $code, the M field of an E
        # into $text, the first column of a D into $column.
        message() {
            local left c field=
            byte || return 1
            printf -v type "\\\\x%02x" "$byte"; printf -v type %b "$type"
            number || return 1
            left=$((value - 4)) code=0 text=
            [ "$left" -ge 0 ] && [ "$left" -le 65536 ] || say "$host:$port does not speak the PostgreSQL protocol"
            if [ "$type" = R ] && [ "$left" -ge 4 ]; then number || return 1; code=$value left=$((left - 4)); fi
            while [ "$left" -gt 0 ]; do
                IFS= read -r -d "" -n 1 -u 3 c || return 1
                left=$((left - 1))
                field=$field$c
                [ -z "$c" ] || continue
                case $field in M*) text=${field#M} ;; esac
                field=
            done
            # The last byte of its length comes before it.
            column=${field#?}
        }

        # 8: length and version; 5 + 9 + 1: "user", "database" and the last NUL; one NUL after each value.
        int32 $((8 + 5 + ${#user} + 1 + 9 + ${#database} + 1 + 1)); length=$out
        printf "%b\0\3\0\0user\0%s\0database\0%s\0\0" "$length" "$user" "$database" >&3
        doubt="does not speak the PostgreSQL protocol"
        while message || say "$host:$port $doubt"; do
            case $type$code in
                R0) ;;
                R3) int32 $((4 + ${#password} + 1)); printf "p%b%s\0" "$out" "$password" >&3
                    doubt="ended the connection after the password: it is wrong there" ;;
                R*) say "$host:$port requires a login method that is not supported ($code)" ;;
                E*) say "$host:$port refused the login: $text" ;;
                Z*) break ;;
            esac
        done

        sent=${query:-select 1}
        int32 $((4 + ${#sent} + 1)); printf "Q%b%s\0" "$out" "$sent" >&3
        rows=0
        while message || say "$host:$port ended the connection during a query"; do
            case $type in
                D) rows=$((rows + 1)); [ -z "$query" ] || printf "%s\n" "$column" ;;
                E) say "$host:$port failed a query: $text" ;;
                Z) break ;;
            esac
        done
        int32 4; printf "X%b" "$out" >&3
        [ -n "$query" ] || [ "$rows" = 1 ] || say "$host:$port returned $rows rows for select 1"
    ' pgwire "$@"
}
