"""Methods on quadratics: transfer matrices, stability and second moments."""
