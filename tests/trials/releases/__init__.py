"""An upgrade from the previous release, its rollback, and the upgrade again."""
