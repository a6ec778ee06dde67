# $boot changes with every boot. Containers share the boot id of their machine, so it includes the start time of process 1.
read -r boot </proc/sys/kernel/random/boot_id
boot=$boot-$(sed 's/.*) //' /proc/1/stat | cut -d ' ' -f 20)
folder=$STATE/exec
