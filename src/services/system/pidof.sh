# Prints a line if pidof takes one of our proxies for HAProxy. That of procps also compares the program behind a link. Argument: proxies.
for pid in $(pidof haproxy); do
	read -r name <"/proc/$pid/comm" || continue
	case " $proxies " in *" $name "*) echo "pidof $name" ;; esac
done
