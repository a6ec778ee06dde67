# remove_created_directories : removes the directories that steps have created, if they are empty. The deepest come first.
remove_created_directories() {
	created directory | sort -ru | while IFS= read -r created_directory; do
		rmdir "$created_directory" 2>/dev/null || true
	done
}

