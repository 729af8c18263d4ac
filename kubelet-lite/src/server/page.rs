//! Metrics pages whose samples are all read for one request.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;

/// In the order in which they are written.
pub type Labels = Vec<(&'static str, String)>;

#[derive(Debug, Default)]
pub struct Page(Vec<Family>);

#[derive(Debug)]
struct Family {
    name: String,
    help: &'static str,
    samples: Vec<(Labels, f64)>,
}

impl Page {
    /// Adds a gauge, or a counter if the name ends with `_total`.
    pub fn add(
        &mut self,
        name: &str,
        help: &'static str,
        samples: impl IntoIterator<Item = (Labels, f64)>,
    ) {
        self.0.push(Family { name: name.to_owned(), help, samples: samples.into_iter().collect() });
    }

    pub fn text(self) -> String {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(self));
        base::metrics::page(&registry)
    }
}

impl Collector for Page {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for Family { name, help, samples } in &self.0 {
            let counter = name.strip_suffix("_total");
            let kind = counter.map_or(MetricType::Gauge, |_| MetricType::Counter);
            let mut family =
                encoder.encode_descriptor(counter.unwrap_or(name), help, None, kind)?;
            let encode = |sample: &mut MetricEncoder<'_>, value: f64| match counter {
                Some(_) => sample.encode_counter::<NoLabelSet, _, f64>(&value, None),
                None if value.fract() == 0.0 => sample.encode_gauge(&(value as i64)),
                None => sample.encode_gauge(&value),
            };
            for (labels, value) in samples {
                match labels.is_empty() {
                    true => encode(&mut family, *value)?,
                    false => encode(&mut family.encode_family(labels)?, *value)?,
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn families_have_their_names_types_and_labels_in_order() {
        let mut page = Page::default();
        page.add("cpu_total", "Time.", [(vec![("z", "1".into()), ("a", "\"".into())], 0.5)]);
        page.add("bytes", "Size.", [(vec![], 7.0)]);
        let expected = "# HELP cpu_total Time.\n# TYPE cpu_total counter\ncpu_total{z=\"1\",a=\"\\\"\"} 0.5\n\
            # HELP bytes Size.\n# TYPE bytes gauge\nbytes 7\n";
        assert_eq!(page.text(), expected);
    }
}
