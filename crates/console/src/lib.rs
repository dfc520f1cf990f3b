//! The web console: its pages, and the API behind them.
