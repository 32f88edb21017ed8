//! Where a distribution keeps the unit and the option files of a server.

use std::path::{Path, PathBuf};

use super::Family;
use crate::platform::distribution::{Conventions, Distribution, ServerConventions};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Packaging {
    pub(crate) distribution: Distribution,
    pub(crate) family: Family,
}

impl Packaging {
    pub(crate) fn conventions(self) -> &'static Conventions {
        self.distribution.conventions()
    }

    fn server(self) -> &'static ServerConventions {
        match self.family {
            Family::MariaDb => &self.conventions().mariadb,
            Family::MySql => &self.conventions().mysql,
        }
    }

    /// The unit with which the distribution starts the server.
    pub(crate) fn unit(self) -> &'static str {
        self.server().unit
    }

    /// The directory whose option files are read last.
    pub(crate) fn option_directory(self) -> &'static Path {
        Path::new(self.server().option_directory)
    }

    /// The file for the settings that the cluster requires.
    pub(crate) fn settings_file(self) -> PathBuf {
        self.option_directory().join("zz-baton.cnf")
    }
}
